package nats_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// A request to write, for which the server has no memory, fails with the reason.
func TestShortageIsExplained(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		peer := simtest.Listen(t)
		none := func(int64) core.MemoryBudget { return core.MemoryBudget{Limit: 1, Capacity: 1, Steady: 1} }
		node, err := core.Open(core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: peer, Memory: none})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		await(t, "node serves", func() bool {
			status, err := node.Status(t.Context())
			return err == nil && status.Serving
		})
		ns := startServer(t, nil)
		settings := map[string]any{"url": ns.ClientURL(), "service": "tree", "requests": true, "elect": false}
		defer start(t, node, []string{"feed", "read:/**", "write:/**"}, settings).stop()
		conn := connect(t, ns.ClientURL())
		for subject, body := range map[string]string{
			"tree.set": `{"path":"/a","data":"x","create":true}`, "tree.multi": `{"ops":[{"op":"create","path":"/a"}]}`,
		} {
			if reply, code := ask(t, conn, subject, body); code != "-1" || !strings.Contains(fmt.Sprint(reply), "system error: little memory: ") {
				t.Errorf("%s: code %s, reply %v", subject, code, reply)
			}
		}
	})
}
