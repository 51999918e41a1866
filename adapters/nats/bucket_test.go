package nats_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// values is what a program sees that knows nothing but NATS' key-value store.
func values(t *testing.T, url, bucket string) map[string]string {
	t.Helper()
	js := jetStream(t, connect(t, url))
	kv, err := js.KeyValue(t.Context(), bucket)
	if err != nil {
		return nil
	}
	all := map[string]string{}
	keys, err := kv.ListKeys(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for key := range keys.Keys() {
		if entry, err := kv.Get(t.Context(), key); err == nil {
			all[key] = string(entry.Value())
		}
	}
	return all
}

// shows waits until the bucket has these values and no others.
func shows(t *testing.T, url string, want map[string]string) {
	t.Helper()
	var got map[string]string
	defer func() {
		if t.Failed() {
			t.Logf("bucket has %q, want %q", got, want)
		}
	}()
	await(t, "bucket is up to date", func() bool {
		got = values(t, url, "tree")
		return maps.Equal(got, want)
	})
}

// The bucket has what the subtree has: what was there before, what changes, and what changed while nobody mirrored.
func TestBucketMirrorsSubtree(t *testing.T) {
	for _, shown := range []bool{true, false} {
		natstest.Subtest(t, fmt.Sprint("shown by the core ", shown), func(t *testing.T) {
			opened, ns := openNode(t, feed.Limits{}), startServer(t, nil)
			w := openWriter(t, opened)
			node, words := sdk.Host(opened), []string{"feed"}
			if !shown {
				node, words = mute{opened}, []string{"feed", "read"}
			}
			for _, path := range []string{"/app", "/app/a", "/app/a/b", "/app/c", "/app/10.0.0.1:8080", "/app/" + strings.Repeat("x", 2001), "/other"} {
				w.create(path, path)
			}
			settings := map[string]any{"url": ns.ClientURL(), "kv": "tree", "kv_path": "/app", "elect": false}
			a := start(t, node, words, settings)
			want := map[string]string{"a": "/app/a", "a.b": "/app/a/b", "c": "/app/c", "10/2E0/2E0/2E1/3A8080": "/app/10.0.0.1:8080"}
			shows(t, ns.ClientURL(), want)
			w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app/a", Data: []byte("new")})
			w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/c"})
			w.create("/app/d", "")
			w.create("/other/x", "")
			want["a"], want["d"] = "new", ""
			delete(want, "c")
			shows(t, ns.ClientURL(), want)
			reply, _ := ask(t, connect(t, ns.ClientURL()), "grove-service.status", "")
			if reply["kv_unnamed"] != 1.0 || reply["kv_why"] != nil {
				t.Errorf("status %v", reply)
			}
			a.stop()
			w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app/a", Data: []byte("newer")})
			w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/app/d"})
			w.create("/app/e", "e")
			want["a"], want["e"] = "newer", "e"
			delete(want, "d")
			a = start(t, node, words, settings)
			shows(t, ns.ClientURL(), want)
			a.stop()
		})
	}
}

// A bucket that others write to is left alone, and it is said why; the stream goes on.
func TestOtherPeoplesBucket(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		w := openWriter(t, node)
		w.create("/a", "")
		js := jetStream(t, connect(t, ns.ClientURL()))
		kv, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "tree"})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := kv.PutString(t.Context(), "mine", "x"); err != nil {
			t.Fatal(err)
		}
		a := start(t, node, grants, map[string]any{"url": ns.ClientURL(), "kv": "tree"})
		defer a.stop()
		conn := connect(t, ns.ClientURL())
		await(t, "it is said why", func() bool {
			reply, _ := ask(t, conn, "grove-service.status", "")
			why, _ := reply["kv_why"].(string)
			return strings.Contains(why, "another program has written its entry mine")
		})
		await(t, "adapter publishes", a.publishes)
		if got := values(t, ns.ClientURL(), "tree"); len(got) != 1 {
			t.Errorf("bucket has %q", got)
		}
	})
}

// What a client makes JetStream write to the bucket is replaced with the state of the tree, also across a restart.
func TestBucketIsRepaired(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		want := map[string]string{"a": "1", "b": "2", "c/2Ed": "3"}
		w.create("/app", "")
		w.create("/app/a", "1")
		w.create("/app/b", "2")
		w.create("/app/c.d", "3")
		settings := map[string]any{"store_dir": t.TempDir(), "kv": "tree", "kv_path": "/app"}
		a, url := embeddedAdapter(t, node, settings)
		spoil := func() {
			shows(t, url, want)
			conn := connect(t, url)
			written, err := conn.SubscribeSync("$KV.tree.>")
			if err != nil {
				t.Fatal(err)
			}
			for _, request := range []struct{ subject, key string }{
				{"$JS.API.INFO", "c/2Ed"}, {"$JS.API.INFO", "new"}, {"$JS.API.DIRECT.GET.KV_tree.$KV.tree.a", "copy"},
			} {
				reply := "$KV.tree." + request.key
				if err := conn.PublishRequest(request.subject, reply, nil); err != nil {
					t.Fatal(err)
				}
				for heard(t, written).Subject != reply { // the others are repairs
				}
			}
			if err := conn.PublishRequest("$JS.API.INFO", "$KV.tree.*", nil); err != nil { // must cost no key
				t.Fatal(err)
			}
		}
		for round := range 2 {
			spoil()
			if round == 1 {
				a.stop()
				a, url = embeddedAdapter(t, node, settings)
			}
			want["b"] = fmt.Sprint("round ", round)
			w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/app/b", Data: []byte(want["b"])})
			shows(t, url, want)
		}
		a.stop()
	})
}
