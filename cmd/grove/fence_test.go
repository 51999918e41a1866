package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// holder is a program that gets a lock again and again, and works with it. It prints "got TOKEN" when it has the lock,
// and "work TOKEN" for each request to what the lock protects. Its arguments are the servers.
func holder() {
	config := client.Config{Servers: os.Args[1:], Timeout: 4 * time.Second}
	tick := time.NewTicker(10 * time.Millisecond)
	err := client.Run(context.Background(), config, func(ctx context.Context, c *client.Client) error {
		lock := recipes.Lock{Client: c, Path: "/lock"}
		for ctx.Err() == nil {
			_ = lock.Do(ctx, func(ctx context.Context, token int64) error { // it tries again after an error
				fmt.Println("got", token)
				for range 20 {
					<-tick.C
					if ctx.Err() != nil {
						break
					}
					fmt.Println("work", token)
				}
				return nil
			})
		}
		return ctx.Err()
	})
	fmt.Println(err)
}
