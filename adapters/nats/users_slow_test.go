//go:build slow

package nats_test

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/nats"
)

func TestUsersOfTheEmbeddedServerWithARelay(t *testing.T) {
	nats.Parallel(t)
	relay, err := nats.NewRelay()
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	testUsers(t, relay.Setting())
}
