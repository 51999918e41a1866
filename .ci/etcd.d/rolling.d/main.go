// This program loads a cluster through sdk/client until SIGTERM, and exits at the first request that fails. Each write names
// the version that it expects, so none is applied twice. The arguments are the servers. With ETCDCTL_CACERT it uses TLS, and
// logs in as LOGIN.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func main() {
	log.SetFlags(log.Lmicroseconds)
	ctx := context.Background()
	running, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	config := client.Config{Servers: os.Args[1:], Timeout: 40 * time.Second}
	if file := os.Getenv("ETCDCTL_CACERT"); file != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(file)))
		config.Auth = []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte(os.Getenv("LOGIN"))}}
	}
	var workers sync.WaitGroup
	var writes atomic.Int64
	for range 6 {
		c := must(client.Dial(ctx, config))
		for range 2 {
			path := must(c.Create(ctx, "/steady-", nil, sdk.ModeEphemeralSequential, sdk.OpenACL()))
			workers.Go(func() {
				for version := int32(0); running.Err() == nil; version++ {
					must(c.Set(ctx, path, nil, version))
					writes.Add(1)
				}
			})
		}
	}
	fmt.Println("started")
	workers.Wait()
	fmt.Printf("sdk/client: %d writes\n", writes.Load())
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
