//go:build slow

package nats

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// NATS gives a third of the restores to the killed member.
func TestNewStreamsKeepTheirTimesAfterAMemberIsKilled(t *testing.T) {
	t.Parallel()
	c, super := openCell(t), []sdk.Identity{sdk.Super}
	for i := range c.nodes {
		settings := map[string]any{"relay": c.relays[i].Setting(), "store_dir": c.stores[i], "listen": ReserveAddress(t)}
		c.adapters[i] = run(t, configured(t, settings), steadyNode{Node: c.nodes[i]})
	}
	do := func(request access.Request) {
		until(t, string(request.Do), func() bool { // a busy machine can cost the node its leader
			_, err := c.nodes[0].Access(t.Context(), sdk.Operator{Identities: super}, request)
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
	}
	until(t, "newest level", func() bool { return c.nodes[0].Level() == core.FeatureLevel })
	c.write("old", 3)
	written := time.Now()
	for i := range 8 {
		if i == 1 {
			if err := c.relays[2].Close(); err != nil { // so the others hear no farewell
				t.Fatal(err)
			}
			c.stop(2)
		}
		name := fmt.Sprint("team", i)
		token, hash := access.NewToken()
		do(access.Request{Do: access.AddAccount, Name: name})
		do(access.Request{Do: access.AddToken, Name: name, TokenHash: hash})
		do(access.Request{Do: access.SetStream, Name: name, Paths: []string{"/"}})
		var state jetstream.StreamState
		until(t, "the stream of "+name, func() bool {
			conn, err := nats.Connect(c.url(0), nats.Token(token), nats.NoReconnect())
			if err != nil {
				return false
			}
			defer conn.Close()
			js, _ := jetstream.New(conn) // fails only for a wrong option
			stream, err := js.Stream(t.Context(), "GROVE")
			if err == nil {
				state = stream.CachedInfo().State
			}
			return err == nil
		})
		if state.Msgs < 3 || state.FirstTime.After(written) {
			t.Errorf("%s has %d messages from %v on, but the changes ended at %v", name, state.Msgs, state.FirstTime, written)
		}
	}
}
