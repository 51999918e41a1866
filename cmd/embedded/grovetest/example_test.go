package grovetest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/grove-coordination/grove/cmd/embedded/grovetest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// A node outlives a restart of its secured server.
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
	_, err = c.Create(ctx, "/greeting", []byte("hello"), sdk.ModePersistent, sdk.OpenACL())
	if err != nil {
		panic(err)
	}

	err = cluster.Restart(ctx, 0)
	if err != nil {
		panic(err)
	}
	later, err := client.Dial(ctx, cluster.ClientConfig())
	if err != nil {
		panic(err)
	}
	defer later.Close()
	data, _, err := later.Get(ctx, "/greeting")
	fmt.Println(string(data), err)
	// Output: hello <nil>
}

// The author of a validator builds its module, and tries it on a server. Package sdk/guest shows how to write one.
func ExampleCluster_InstallRule() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	const source = "github.com/grove-coordination/grove/examples/validators/immutable" // "." for your own
	file := filepath.Join(dir, "validator.wasm")
	build := exec.CommandContext(ctx, "go", "build", "-buildmode=c-shared", "-o", file, source)
	build.Env, build.Stderr = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm"), os.Stderr
	err = build.Run()
	if err != nil {
		panic(err)
	}
	module, err := os.ReadFile(file)
	if err != nil {
		panic(err)
	}

	cluster, err := grovetest.Open(ctx, grovetest.Options{Secured: true})
	if err != nil {
		panic(err)
	}
	defer cluster.Close()
	err = cluster.InstallRule(ctx, "frozen", `{"paths": ["/release"]}`, module)
	if err != nil {
		panic(err)
	}

	c, err := client.Dial(ctx, cluster.ClientConfig())
	if err != nil {
		panic(err)
	}
	defer c.Close()
	_, err = c.Create(ctx, "/release", []byte("1.0"), sdk.ModePersistent, sdk.OpenACL())
	fmt.Println(err) // nil
	_, err = c.Set(ctx, "/release", []byte("1.1"), sdk.AnyVersion)
	if refusal, refused := errors.AsType[*sdk.Refusal](err); refused {
		fmt.Println("refused by", refusal.Validator) // frozen
	}
}

// The administrator passes every ACL. So a test of rights adds a space, and works as its owner.
func ExampleCluster_Login() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	cluster, err := grovetest.Open(ctx, grovetest.Options{Secured: true})
	if err != nil {
		panic(err)
	}
	defer cluster.Close()
	admin, err := client.Dial(ctx, cluster.ClientConfig())
	if err != nil {
		panic(err)
	}
	defer admin.Close()
	password, err := access.HashPassword("ann", "a long secret", false)
	if err != nil {
		panic(err)
	}
	for _, request := range []access.Request{
		{Do: access.AddSpace, Name: "shop", Path: "/shop"},
		{Do: access.AddAccount, Name: "ann", Password: password, Roles: []string{access.OwnerRole("shop")}},
	} {
		_, err = access.Do(ctx, admin, request)
		if err != nil {
			panic(err)
		}
	}

	config := cluster.ClientConfig()
	config.Auth = []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte("ann:a long secret")}}
	ann, err := client.Dial(ctx, config)
	if err != nil {
		panic(err)
	}
	defer ann.Close()
	_, err = ann.Create(ctx, "/shop/prices", nil, sdk.ModePersistent, sdk.OpenACL())
	fmt.Println(err)
	_, err = ann.Create(ctx, "/bank", nil, sdk.ModePersistent, sdk.OpenACL())
	fmt.Println(errors.Is(err, sdk.CodeNoAuth))
	// Output:
	// <nil>
	// true
}
