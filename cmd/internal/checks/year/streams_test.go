//go:build slow && linux

package year

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/sdk/access"
)

// awaitDirectories waits until NATS has the directories of some stream accounts, and the raft groups of their streams and
// of one consumer for each.
func (m *member) awaitDirectories(streams int) {
	m.t.Helper()
	eventually(m.t, func() error {
		var found []string
		for name := range m.walk() {
			dir, base := path.Split(name)
			if strings.HasPrefix(base, "grove-home-") || strings.HasSuffix(dir, "/_js_/") && base != "_meta_" {
				found = append(found, name)
			}
		}
		if slices.Sort(found); len(found) != 3*streams {
			return fmt.Errorf("%s has %q for %d streams", m.ID, found, streams)
		}
		return nil
	})
}

func TestEndedStreamLeavesNothingOnAnyMember(t *testing.T) {
	ctx, all := t.Context(), newMembers(t, program.Grove(t), 3)
	first, absent := all[0], all[2]
	for _, m := range all {
		must(t, m.Start(m.flags...))
	}
	for _, m := range all {
		m.token = first.token
		m.logIn()
	}
	for _, name := range []string{"stays", "early", "late"} {
		must(t, first.addTeam(ctx, name))
	}
	expect := func(streams int, members ...*member) {
		t.Helper()
		for _, m := range members {
			m.awaitDirectories(streams)
		}
	}
	remove := func(name string) {
		eventually(t, func() error { return first.manage(ctx, access.Request{Do: access.RemoveAccount, Name: name}) })
	}
	expect(3, all...)
	eventually(t, func() error {
		list := absent.run("stream", "list", "--json")
		if strings.Count(list, `"filled":100`) != 3 {
			return fmt.Errorf("the list lacks the progress: %s", list)
		}
		return nil
	})

	absent.Kill()
	remove("early")
	must(t, first.addTeam(ctx, "unseen"))
	remove("unseen")
	expect(2, all[:2]...)
	absent.start()
	expect(2, all...)

	must(t, absent.Stop())
	remove("late")
	expect(1, all[:2]...)
	for _, m := range all[:2] { // NATS compacts its log, so the absent member never hears of the deletion
		must(t, m.Stop())
	}
	for _, m := range all {
		must(t, m.Start(m.flags...))
	}
	for _, m := range all {
		m.logIn()
	}
	expect(1, all...)

	token, _, err := absent.addToken(ctx, "stays")
	must(t, err)
	must(t, absent.withJetStream(ctx, token, func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.Consumer(ctx, "GROVE", "worker")
		return err
	}))
}
