package clienttest_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

func Example_caller() {
	server, err := clienttest.Open() // a frontend gets its host as the argument of Serve
	if err != nil {
		panic(err)
	}
	defer server.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	session, err := server.Host().Open(ctx, sdk.Login{Timeout: 10 * time.Second})
	if err != nil {
		panic(err)
	}
	caller := sdk.NewCaller(session)
	defer caller.Close(ctx)

	_, err = caller.Do(ctx, sdk.Op{Kind: sdk.OpExists, Path: "/greeting", Watch: true})
	fmt.Println("missing:", errors.Is(err, sdk.CodeNoNode))

	replies, err := caller.CallAll(ctx,
		sdk.Op{Kind: sdk.OpCreate, Path: "/greeting", Data: []byte("hello"), ACL: sdk.OpenACL()},
		sdk.Op{Kind: sdk.OpGetData, Path: "/greeting"})
	if err != nil {
		panic(err)
	}
	fmt.Printf("data: %s\n", replies[1].Result.Data)

	select {
	case event := <-caller.Events():
		fmt.Println("event:", event.Kind, event.Path)
	case <-caller.Done():
		fmt.Println("the session has ended:", caller.Err())
	}
	// Output:
	// missing: true
	// data: hello
	// event: NodeCreated /greeting
}
