//go:build slow

package nats_test

import (
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// Copies that all mirror, as without the grants, end with what the tree has.
func TestBucketWithManyCopies(t *testing.T) {
	nats.Parallel(t)
	node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
	w := openWriter(t, node)
	for range 3 {
		defer start(t, node, []string{"feed", "read"}, map[string]any{"url": ns.ClientURL(), "kv": "tree", "elect": false}).stop()
	}
	want := map[string]string{"zookeeper": "", "zookeeper.quota": ""}
	config := string(w.do(sdk.Op{Kind: sdk.OpGetData, Path: "/zookeeper/config"}).Result.Data)
	want["zookeeper.config"] = config
	for i := range 300 {
		path := fmt.Sprint("/n", i%20)
		switch _, there := want[path[1:]]; {
		case !there:
			w.create(path, fmt.Sprint(i))
			want[path[1:]] = fmt.Sprint(i)
		case i%3 == 0:
			w.do(sdk.Op{Kind: sdk.OpDelete, Path: path})
			delete(want, path[1:])
		default:
			w.do(sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(fmt.Sprint(i))})
			want[path[1:]] = fmt.Sprint(i)
		}
	}
	shows(t, ns.ClientURL(), want)
}
