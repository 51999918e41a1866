package natsmirror_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/embedded/grovetest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

// A subscriber gets a node's data from a secured server, and then its change.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	cluster, err := grovetest.Open(ctx, grovetest.Options{Secured: true}) // in a test: grovetest.Start(t, …)
	if err != nil {
		panic(err)
	}
	defer cluster.Close()
	c, err := client.Dial(ctx, cluster.ClientConfig())
	if err != nil {
		panic(err)
	}
	defer c.Close()
	_, err = c.Create(ctx, "/light", []byte("red"), sdk.ModePersistent, sdk.OpenACL())
	if err != nil {
		panic(err)
	}

	conn, err := nats.Connect(cluster.Member(0).Addresses().NATS,
		nats.Secure(cluster.TLS()), nats.UserInfo(cluster.Login()), nats.Timeout(time.Minute))
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	err = mirror.Keep(ctx, natsmirror.Source(conn, ""), "/light", func(u mirror.Update) error {
		colour := string(u.Nodes["/light"])
		fmt.Println(colour)
		if colour == "green" {
			return errors.New("seen enough")
		}
		_, err := c.Set(ctx, "/light", []byte("green"), sdk.AnyVersion)
		return err
	})
	fmt.Println(err)
	// Output:
	// red
	// green
	// seen enough
}
