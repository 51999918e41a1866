package embedded_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/grove-coordination/grove/cmd/embedded"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)

	const free = "127.0.0.1:0"
	server, err := embedded.Start(ctx, embedded.Config{Settings: map[string]any{
		"data.dir":    dir,
		"listen":      map[string]string{"zookeeper": free, "http": free, "admin": free, "peer": free},
		"nats.listen": free,
	}})
	if err != nil {
		panic(err)
	}
	defer server.Close()

	c, err := client.Dial(ctx, client.Config{Servers: []string{server.Addresses().ZooKeeper}})
	if err != nil {
		panic(err)
	}
	defer c.Close()
	fmt.Println(c.Create(ctx, "/greeting", []byte("hello"), sdk.ModePersistent, sdk.OpenACL()))
	// Output: /greeting <nil>
}
