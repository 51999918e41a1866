// Crowd runs etcd's Go clients for the judge move-logins, which describes their jobs. It exits at the first one that fails.
//
//	crowd ADDRESS TTL STOPFILE USER...
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

// client is the connection of one user.
type client struct {
	*clientv3.Client
	ttl      int
	stopFile string
}

func main() {
	log.SetFlags(log.Lmicroseconds | log.Lshortfile)
	jobs := map[string]func(client, context.Context){"holder": client.hold, "watcher": client.watch, "writer": client.write}
	var running sync.WaitGroup
	for _, user := range os.Args[4:] {
		config := clientv3.Config{Endpoints: os.Args[1:2], Username: user, Password: "pass-" + user, Logger: zap.NewNop()}
		c := client{must(clientv3.New(config)), must(strconv.Atoi(os.Args[2])), os.Args[3]}
		job, _, _ := strings.Cut(user, "-")
		running.Go(func() {
			jobs[job](c, context.Background())
			fmt.Println("done", user)
		})
	}
	running.Wait()
}

// pause waits for a second, and reports whether the client should continue.
func (c client) pause() bool {
	time.Sleep(time.Second)
	_, err := os.Stat(c.stopFile)
	return err != nil
}

func (c client) hold(ctx context.Context) {
	session := must(concurrency.NewSession(c.Client, concurrency.WithTTL(c.ttl)))
	lock := concurrency.NewMutex(session, "/app/locks/"+c.Username)
	must(0, lock.Lock(ctx))
	fmt.Println("ready", c.Username)
	for c.pause() {
		select {
		case <-session.Done():
			log.Fatalf("%s has lost its lease", c.Username)
		default:
		}
	}
	must(0, lock.Unlock(ctx))
}

func (c client) watch(ctx context.Context) {
	next := int64(2)
	responses := c.Watch(ctx, "/app/", clientv3.WithPrefix(), clientv3.WithRev(next))
	fmt.Println("ready", c.Username)
	for response := range responses {
		for _, event := range must(response.Events, response.Err()) {
			if event.Kv.ModRevision != next {
				log.Fatalf("%s got revision %d in place of %d", c.Username, event.Kv.ModRevision, next)
			}
			if string(event.Kv.Key) == "/app/end" {
				return
			}
			next++
		}
	}
	log.Fatalf("%s was closed", c.Username)
}

func (c client) write(ctx context.Context) {
	prefix, written := "/app/keys/"+c.Username+"/", int64(0)
	fmt.Println("ready", c.Username)
	for failed := false; c.pause() || failed; {
		_, err := c.Put(ctx, fmt.Sprint(prefix, written), "")
		failed = err != nil
		if failed {
			log.Println(c.Username, err)
		} else {
			written++
		}
	}
	found := must(c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count
	if found != written {
		log.Fatalf("%s finds %d of %d keys", c.Username, found, written)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		_ = log.Output(2, err.Error())
		os.Exit(1)
	}
	return value
}
