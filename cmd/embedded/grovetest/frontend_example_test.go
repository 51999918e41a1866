package grovetest_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/embedded"
	"github.com/grove-coordination/grove/cmd/embedded/grovetest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// motd sends each client the data of the node /motd. As a plugin, its main function calls plugin.Serve(new(motd)).
type motd struct{ plugin.Listener }

func (*motd) Name() string { return "motd" }

func (m *motd) Serve(ctx context.Context, host sdk.Host) error {
	return m.ListenAndServe(ctx, "tcp", "127.0.0.1:0", func(ctx context.Context, conn net.Conn) {
		session, err := host.Open(ctx, sdk.Login{Timeout: 10 * time.Second})
		if err != nil {
			fmt.Fprint(conn, err)
			return
		}
		caller := sdk.NewCaller(session)
		defer caller.Close(ctx)
		result, err := caller.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: "/motd"})
		if err != nil {
			fmt.Fprint(conn, err)
			return
		}
		fmt.Fprintf(conn, "%s", result.Data)
	})
}

// A test runs the frontend in a whole server, with the grant that the plugin will have.
func Example_frontend() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	cluster, err := grovetest.Open(ctx, grovetest.Options{Frontends: []embedded.Frontend{ // in a test: grovetest.Start(t, …)
		{Name: "motd", Grant: []string{"read"}, New: func(*slog.Logger) sdk.Frontend { return new(motd) }},
	}})
	if err != nil {
		panic(err)
	}
	defer cluster.Close()
	c, err := client.Dial(ctx, cluster.ClientConfig())
	if err != nil {
		panic(err)
	}
	defer c.Close()
	_, err = c.Create(ctx, "/motd", []byte("good morning"), sdk.ModePersistent, sdk.OpenACL())
	if err != nil {
		panic(err)
	}

	conn, err := net.Dial("tcp", strings.TrimPrefix(cluster.Member(0).FrontendAddress("motd"), "tcp://"))
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	answer, err := io.ReadAll(conn)
	fmt.Println(string(answer), err)
	// Output: good morning <nil>
}
