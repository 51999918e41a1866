package history_test

import (
	"context"
	"fmt"
	"log"

	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

// The program undoes the last write to a node for which 'grove history on' was called.
func ExampleRestore() {
	ctx := context.Background()
	c, err := client.Dial(ctx, client.Config{Servers: []string{"127.0.0.1:2181"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	_, stat, err := c.Get(ctx, "/config/db")
	if err != nil {
		log.Print(err)
		return
	}
	restored, err := history.Restore(ctx, c, "/config/db", stat.Version-1)
	if err != nil {
		log.Print(err)
		return
	}
	fmt.Println("the node now has version", restored.Stat.Version)
}
