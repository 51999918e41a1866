//go:build slow

package nats

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// laggingNode can pretend that it has not applied an extension yet. It reports no outage.
type laggingNode struct {
	steadyNode
	stream atomic.Int64 // that every login still has; 0 while the node is current
}

func (n *laggingNode) StreamOf(ctx context.Context, who []sdk.Identity, add bool) (sdk.LoginStream, error) {
	if id := n.stream.Load(); id != 0 {
		return sdk.LoginStream{ID: id, OnDemand: true}, nil
	}
	return n.Node.StreamOf(ctx, who, add)
}

func (n *laggingNode) Sync(ctx context.Context) error {
	if n.stream.Load() != 0 {
		return sdk.ErrNotServing
	}
	return n.Node.Sync(ctx)
}

// A former token listens at two members that are behind, so at least one of them does not publish the stream.
func TestMemberThatIsBehindShowsAFormerTokenNoNewPath(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	var hosts [3]laggingNode
	for i := range hosts {
		hosts[i].Node = c.nodes[i]
		settings := map[string]any{"relay": c.relays[i].Setting(), "store_dir": c.stores[i], "listen": ReserveAddress(t)}
		c.adapters[i] = run(t, configured(t, settings), &hosts[i])
	}
	super := sdk.Operator{Identities: []sdk.Identity{sdk.Super}}
	do := func(request access.Request) (streams []access.Stream) {
		until(t, string(request.Do), func() bool { // a busy machine can cost the node its leader
			reply, err := c.nodes[0].Access(t.Context(), super, request)
			if err == nil {
				streams = reply.Streams
			}
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
		return streams
	}
	listen := func(i int, paths ...string) (conn *nats.Conn, got chan *nats.Msg) {
		token, hash := access.NewToken()
		limit := new(access.Limit)
		for _, path := range paths {
			limit.Grants = append(limit.Grants, access.Grant{Path: path, Perms: access.Perms(sdk.PermRead)})
		}
		do(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash, Limit: limit})
		var err error
		until(t, "login", func() bool {
			conn, err = nats.Connect(c.url(i), nats.Token(token), nats.NoReconnect(), nats.Timeout(time.Minute))
			return err == nil
		})
		t.Cleanup(conn.Close)
		got = make(chan *nats.Msg, 16)
		config := jetstream.ConsumerConfig{Durable: fmt.Sprint("at", i), DeliverSubject: conn.NewInbox(), FilterSubject: "grove.snapshot.new"}
		_, err = conn.ChanSubscribe(config.DeliverSubject, got)
		if err != nil {
			t.Fatal(err)
		}
		js, _ := jetstream.New(conn) // fails only for a wrong option
		until(t, "consumer", func() bool {
			_, err := js.CreatePushConsumer(t.Context(), "GROVE", config)
			return err == nil
		})
		return conn, got
	}
	until(t, "newest level", func() bool { return c.nodes[0].Level() == core.FeatureLevel })
	do(access.Request{Do: access.AddAccount, Name: "ann"})
	writer := sdk.NewReopeningCaller(c.nodes[0], sdk.Login{Identities: super.Identities})
	defer writer.Close()
	for _, path := range []string{"/new", "/old"} {
		until(t, "node created", func() bool {
			_, err := writer.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()})
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
	}
	first, atFirst := listen(1, "/old")
	second, atSecond := listen(2, "/old")
	id := do(access.Request{Do: access.ListStreams})[0].ID
	hosts[1].stream.Store(id)
	hosts[2].stream.Store(id)
	do(access.Request{Do: access.ExtendStream, Name: fmt.Sprint(id), Paths: []string{"/new"}})
	_, wider := listen(0, "/new", "/old")
	until(t, "the wider token gets the new path", func() bool { return len(wider) > 0 })
	until(t, "the former tokens are disconnected", func() bool {
		if len(atFirst)+len(atSecond) > 0 {
			t.Fatal("a former token has got the new path")
		}
		return first.IsClosed() && second.IsClosed()
	})
}
