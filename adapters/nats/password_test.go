package nats_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
)

// passwordCheck accepts the user grove with the password secret once it is switched on. A reload of the options would do the
// same, but in nats-server it has a data race with a client that connects.
type passwordCheck struct{ atomic.Bool }

func (p *passwordCheck) Check(c server.ClientAuthentication) bool {
	return p.Load() && c.GetOpts().Username == "grove" && c.GetOpts().Password == "secret"
}

// A password that is wrong is told, and tried again until somebody has put it right.
func TestWrongPassword(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		accepts := new(passwordCheck)
		ns := startServer(t, func(o *server.Options) { o.CustomClientAuthentication = accepts })
		a := start(t, node, grants, map[string]any{"url": strings.Replace(ns.ClientURL(), "//", "//grove:secret@", 1)})
		defer a.stop()
		await(t, "it is told why", func() bool {
			_, err := a.Ready()
			return err != nil && strings.Contains(err.Error(), "Authorization Violation")
		})
		await(t, "it has tried often", func() bool { return tried(t, ns) > 5 })
		accepts.Store(true)
		await(t, "it publishes", a.publishes)
	})
}

// tried is how many connections the server has seen.
func tried(t *testing.T, ns *server.Server) uint64 {
	t.Helper()
	v, err := ns.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	return v.TotalConnections
}
