package nats_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// Ann writes, and then makes one of her nodes private. The stream names her and has the previous data, except for that node.
// The largest previous data that a header may hold is stored. A reader that does not ask for details gets none.
func TestMessagesHaveDetails(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node, ns := openNode(t, feed.Limits{Details: true}), startServer(t, nil)
		session, err := node.Open(t.Context(), sdk.Login{
			Timeout: time.Minute, Identities: []sdk.Identity{{Scheme: "ip", ID: "10.0.0.7"}, {Scheme: sdk.SchemeDigest, ID: "ann:hash"}},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		w := writer{t, session}
		w.create("/a", "one")
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 32<<10)})
		w.do(sdk.Op{Kind: sdk.OpDelete, Path: "/a"})
		w.create("/b", "secret")
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/b"})
		w.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/b", ACL: nobody})
		start(t, node, grants, map[string]any{"url": ns.ClientURL(), "details": true})

		var got []string
		for _, m := range stream(t, ns.ClientURL(), 6) {
			h := m.Headers().Get
			line := fmt.Sprintf("%s %s %s %s %s %.8s", m.Subject(),
				h("Grove-Writer"), h("Grove-Writer-Users"), h("Grove-Writer-Address"), h("Grove-Previous"), h("Grove-Previous-Data"))
			got = append(got, strings.Join(strings.Fields(line), " "))
		}
		want := []string{
			"grove.created.a known digest:ann 10.0.0.7",
			"grove.changed.a known digest:ann 10.0.0.7 known b25l",
			"grove.deleted.a known digest:ann 10.0.0.7 known AAAAAAAA",
			"grove.created.b withheld", "grove.changed.b withheld withheld", "grove.acl.b withheld",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}

		changes, err := node.Follow(t.Context(), sdk.Following{})
		if err != nil {
			t.Fatal(err)
		}
		defer changes.Close()
		list := make([]sdk.Transaction, 2)
		if n, err := changes.Next(t.Context(), list); n != 2 || list[1].Writer != nil || list[1].Changes[0].Previous != nil {
			t.Errorf("a reader without details gets %+v, %v", list[:n], err)
		}
	})
}
