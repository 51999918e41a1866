// Steady loads a cluster through etcd's Go client until SIGTERM, and exits at the first request that fails. It checks that
// each put is applied and watched once. Its arguments are the endpoints, and it reads etcdctl's variables for TLS and a
// login.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func main() {
	log.SetFlags(log.Lmicroseconds | log.Lshortfile)
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	config := clientv3.Config{Endpoints: os.Args[1:], Logger: zap.NewNop()}
	config.Username, config.Password, _ = strings.Cut(os.Getenv("ETCDCTL_USER"), ":")
	if file := os.Getenv("ETCDCTL_CERT"); file != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(file, file))}}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("ETCDCTL_CACERT"))))
	}
	var workers sync.WaitGroup
	var rounds atomic.Int64
	for i := range 6 {
		c := must(clientv3.New(config))
		workers.Go(func() { rounds.Add(work(running, c, fmt.Sprint("/steady/", i))) })
	}
	fmt.Println("started")
	workers.Wait()
	fmt.Printf("etcd's client: %d requests\n", 4*rounds.Load())
}

// work returns the number of its rounds, of four requests each.
func work(running context.Context, c *clientv3.Client, key string) (rounds int64) {
	ctx := clientv3.WithRequireLeader(context.Background())
	lease := must(c.Grant(ctx, 3600)).ID
	events := c.Watch(ctx, key, clientv3.WithRev(must(c.Delete(ctx, key)).Header.Revision+1))
	for ; running.Err() == nil; rounds++ {
		must(c.Put(ctx, key, "", clientv3.WithLease(lease)))
		must(c.KeepAliveOnce(ctx, lease))
		once := must(c.Txn(ctx).If(clientv3.Compare(clientv3.Version(key), "=", rounds+1)).Then(clientv3.OpPut(key+"/txn", "")).Commit())
		read, watched := must(c.Get(ctx, key)), <-events
		if !once.Succeeded || len(watched.Events) != 1 || watched.Events[0].Kv.Version != rounds+1 {
			log.Fatalf("after put %d: read %v, watched %v, %v", rounds+1, read.Kvs, watched.Events, watched.Err())
		}
	}
	return rounds
}

func must[T any](value T, err error) T {
	if err != nil {
		_ = log.Output(2, err.Error())
		os.Exit(1)
	}
	return value
}
