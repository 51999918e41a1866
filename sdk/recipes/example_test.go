package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// config is that of the examples: client.Config{Servers: []string{"127.0.0.1:2181"}}.
var config client.Config

func TestMain(m *testing.M) {
	server, err := clienttest.Open()
	if err != nil {
		log.Fatal(err)
	}
	config = server.Config("example")
	code := m.Run()
	if err := server.Close(); err != nil {
		log.Fatal(err)
	}
	os.Exit(code)
}

func ExampleLock() {
	ctx := context.Background()
	c, err := client.Dial(ctx, config)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	lock := recipes.Lock{Client: c, Path: "/locks/report"}
	hold, err := lock.Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	select {
	case <-hold.Context().Done(): // lost: stop the work at once
		log.Print(context.Cause(hold.Context()))
	default:
		fmt.Println("has the lock:", hold.Token() > 0)
	}
	if err := hold.Release(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: has the lock: true
}

func ExampleHold_Fence() {
	ctx := context.Background()
	c, err := client.Dial(ctx, config)
	check(err)
	defer c.Close()
	_, err = c.Create(ctx, "/result", nil, sdk.ModePersistent, nil)
	check(err)

	lock := recipes.Lock{Client: c, Path: "/locks/result"}
	err = lock.Do(ctx, func(ctx context.Context, _ int64) error {
		fence, err := recipes.HoldOf(ctx).Fence(ctx)
		if err != nil {
			return err
		}
		write := sdk.Op{Kind: sdk.OpSetData, Path: "/result", Data: []byte("42"), Version: sdk.AnyVersion}
		_, err = c.Multi(ctx, append(fence, write)...)
		return err
	})
	fmt.Println("written:", err == nil)
	// Output: written: true
}

func ExampleLock_Do() {
	ctx := context.Background()
	c, err := client.Dial(ctx, config)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	lock := recipes.Lock{Client: c, Path: "/locks/import"}
	err = lock.Do(ctx, func(ctx context.Context, token int64) error {
		_, err := lock.Try(ctx)
		fmt.Println("taken:", errors.Is(err, recipes.ErrTaken))
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: taken: true
}

func ExampleReadWriteLock() {
	ctx := context.Background()
	c, err := client.Dial(ctx, config)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	lock := recipes.ReadWriteLock{Client: c, Path: "/locks/table"}
	reader, err := lock.Reader().Acquire(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer reader.Release(ctx)
	_, err = lock.Reader().Try(ctx)
	fmt.Println("another reader:", err)
	_, err = lock.Writer().Try(ctx)
	fmt.Println("a writer:", err)
	// Output:
	// another reader: <nil>
	// a writer: lock /locks/table: taken by another
}

func ExampleElection() {
	// Run opens a new session when one has expired.
	err := client.Run(context.Background(), config, func(ctx context.Context, c *client.Client) error {
		election := recipes.Election{Client: c, Path: "/leaders/scheduler", Data: []byte("host-1")}
		return election.Lead(ctx, func(ctx context.Context, token int64) error {
			leader, _, err := election.Leader(ctx)
			fmt.Printf("%s leads\n", leader.Data)
			return err
		})
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: host-1 leads
}

func ExampleGroup() {
	ctx := context.Background()
	c, err := client.Dial(ctx, config)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	group := recipes.Group{Client: c, Path: "/workers"}
	if _, err := group.Join(ctx, "host-1", []byte("idle")); err != nil {
		log.Fatal(err)
	}
	for members, err := range group.Follow(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		for _, m := range members {
			fmt.Printf("%s: %s\n", m.Name, m.Data)
		}
		break // or wait for the next change
	}
	// Output: host-1: idle
}
