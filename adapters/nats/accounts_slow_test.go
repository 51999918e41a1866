//go:build slow

package nats_test

import (
	"errors"
	"testing"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// One account cannot take the places of all, and gets its own back when its clients leave.
func TestLoginsOfOneAccountAreLimited(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		var last *client.Conn
		for range 64 {
			token, _ := o.addToken("ann", nil)
			last = o.connect(token)
		}
		login := func() error {
			conn, err := natstest.Connect(o.url, client.UserInfo("ann", password), client.Timeout(patience))
			conn.Close()
			return err
		}
		if err := login(); err == nil || errors.Is(err, client.ErrAuthorization) {
			t.Errorf("one login too many: %v", err)
		}
		o.connect("ben")
		last.Close()
		await(t, "ann has a place again", func() bool { return login() == nil })
	})
}
