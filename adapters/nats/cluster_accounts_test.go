//go:build slow

package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// steadyNode reports no outage until the test expects one. A busy machine can cost a node its leader for seconds.
type steadyNode struct {
	*core.Node
	outageExpected <-chan struct{}
}

func (n steadyNode) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	select {
	case <-n.outageExpected:
		return n.Node.AwaitOutage(ctx, known)
	case <-ctx.Done():
		return known, ctx.Err()
	}
}

// In a NATS cluster, the members' login accounts stay apart, a client continues at another member, a revocation reaches all
// members, and a member without a leader lets its clients go.
func TestAccountsAtThreeMembers(t *testing.T) {
	t.Parallel()
	c, outageExpected := openCell(t), make(chan struct{})
	serve := func(i int) {
		settings := map[string]any{"relay": c.relays[i].Setting(), "store_dir": c.stores[i], "listen": ReserveAddress(t)}
		c.adapters[i] = run(t, configured(t, settings), steadyNode{c.nodes[i], outageExpected})
	}
	for i := range c.nodes {
		serve(i)
	}
	defer func() {
		for i, a := range c.adapters {
			if t.Failed() && a != nil {
				_, err := a.Ready()
				t.Logf("adapter %d: %v", i, err)
			}
		}
	}()
	super := []sdk.Identity{sdk.Super}
	do := func(request access.Request) {
		until(t, string(request.Do), func() bool { // a busy machine can cost the node its leader
			_, err := c.nodes[0].Access(t.Context(), sdk.Operator{Identities: super}, request)
			return err == nil || errors.Is(err, sdk.CodeNodeExists) || request.Do == access.RemoveAccount && errors.Is(err, sdk.CodeNoNode)
		})
	}
	writer := sdk.NewReopeningCaller(c.nodes[0], sdk.Login{Identities: super})
	defer writer.Close()
	write := func(path string) {
		until(t, "node created", func() bool {
			_, err := writer.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte("data"), ACL: sdk.OpenACL()})
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
	}
	until(t, "newest level", func() bool { return c.nodes[0].Level() == core.FeatureLevel })
	tokens := map[string]string{}
	for _, team := range []string{"red", "blue"} {
		token, hash := access.NewToken()
		write("/" + team)
		do(access.Request{Do: access.AddSpace, Name: team, Path: "/" + team})
		do(access.Request{Do: access.AddAccount, Name: team, Roles: []string{access.OwnerRole(team)}})
		do(access.Request{Do: access.AddToken, Name: team, TokenHash: hash})
		tokens[team] = token
	}
	c.caughtUpWith(0, 1) // or a subscriber there could hear of /blue
	c.caughtUpWith(0, 2)
	subscribe := func(team string, i int) (conn *nats.Conn, sub *nats.Subscription) {
		until(t, "login", func() bool { // the member may not have the token yet
			var err error
			conn, err = nats.Connect(c.url(i), nats.Token(tokens[team]), nats.NoReconnect(), nats.Timeout(time.Minute))
			return err == nil
		})
		t.Cleanup(conn.Close)
		sub, err := conn.SubscribeSync("grove.>")
		if err = errors.Join(err, conn.FlushTimeout(time.Minute)); err != nil {
			t.Fatal(err)
		}
		return conn, sub
	}
	hears := func(sub *nats.Subscription, want ...string) (zxid string) {
		t.Helper()
		for _, subject := range want {
			msg, err := sub.NextMsg(time.Minute)
			if err != nil || msg.Subject != subject || string(msg.Data) != "data" {
				t.Fatalf("got %+v, %v, want %s", msg, err, subject)
			}
			zxid = msg.Header.Get("Grove-Zxid")
		}
		return zxid
	}

	_, blue := subscribe("blue", 0)
	_, red1 := subscribe("red", 1)
	red, red2 := subscribe("red", 2)
	write("/red/a")
	write("/blue/a")
	write("/open")
	hears(blue, "grove.created.blue.a", "grove.created.open")
	hears(red2, "grove.created.red.a", "grove.created.open")
	last := hears(red1, "grove.created.red.a", "grove.created.open")

	c.stop(1)
	write("/red/b")
	var page struct{ Messages []struct{ Subject string } }
	reply, err := red.Request("grove-service.follow", fmt.Appendf(nil, `{"after":%s,"wait_ms":30000}`, last), time.Minute)
	if err != nil || json.Unmarshal(reply.Data, &page) != nil || fmt.Sprint(page) != "{[{grove.created.red.b}]}" {
		t.Fatalf("at another member: %+v, %v", page, err)
	}
	serve(1)
	again, red1 := subscribe("red", 1)
	write("/red/c")
	hears(red1, "grove.created.red.c")
	hears(red2, "grove.created.red.b", "grove.created.red.c")
	for _, conn := range []*nats.Conn{red, again} { // at least one of them is not at the stream's leader
		same(t, "the shared stream", []string{firstInStream(t, conn)}, []string{"grove.created.open"})
	}

	do(access.Request{Do: access.RemoveAccount, Name: "red"})
	until(t, "revoked at all members", func() bool { return red.IsClosed() && again.IsClosed() })

	cutOff, _ := subscribe("blue", 0)
	for _, i := range []int{1, 2} {
		c.stop(i)
		c.close(i)
	}
	close(outageExpected)
	until(t, "the last member lets its clients go", cutOff.IsClosed)
}

// firstInStream returns the subject of the first message outside the spaces, whose roots were public for a moment.
func firstInStream(t *testing.T, conn *nats.Conn) (subject string) {
	t.Helper()
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	until(t, "a consumer gets a message", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		consumer, err := js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{})
		if err != nil {
			return false
		}
		msg, err := consumer.Next(jetstream.FetchMaxWait(5 * time.Second))
		if err != nil {
			return false
		}
		subject = msg.Subject()
		return !strings.HasSuffix(subject, ".red") && !strings.HasSuffix(subject, ".blue") && msg.DoubleAck(ctx) == nil
	})
	return subject
}
