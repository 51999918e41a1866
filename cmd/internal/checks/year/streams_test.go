//go:build slow && linux

package year

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/sdk"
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

// startCluster starts three members.
func startCluster(t *testing.T) []*member {
	all := newMembers(t, program.Grove(t), 3)
	for _, m := range all {
		must(t, m.Start(m.flags...))
	}
	for _, m := range all {
		m.token = all[0].token
		m.logIn()
	}
	return all
}

// Every stream gets the changes of a public node. The node gets megabytes of changes, and then only small ones.
func TestSteadyChangesLeaveLittleInTheMemoryOfEachStream(t *testing.T) {
	const streams, perStream, sharedStream = 16, 3 << 20, 12 << 20
	const changes, size = 150, 40_000
	ctx, all := t.Context(), startCluster(t)
	first := all[0]
	for i := range streams {
		must(t, first.addTeam(ctx, fmt.Sprint("team", i)))
	}
	random := rand.NewChaCha8([32]byte{}) // NATS compresses the entries of its Raft logs
	change := func(bytes int) {
		data := make([]byte, bytes)
		_, _ = random.Read(data) // it never fails
		_, err := first.session.Do(ctx, sdk.Op{Kind: sdk.OpPut, Path: "/public", Data: data, ACL: sdk.OpenACL()})
		must(t, err)
	}
	// heap returns the largest of several measurements, because NATS drops each block for a moment every ten seconds.
	heap := func(m *member) (most int64) {
		for range 3 {
			change(1)
			most = max(most, m.liveHeap("nats/"))
		}
		return most
	}
	var before []int64
	for _, m := range all {
		m.awaitDirectories(streams)
		before = append(before, heap(m))
	}
	for range changes {
		change(size)
	}
	for i, m := range all {
		eventually(t, func() error { return m.checkStored(streams, changes*size) })
		eventually(t, func() error {
			grown := heap(m) - before[i]
			if grown > streams*perStream+sharedStream {
				return fmt.Errorf("the heap of NATS on %s has grown by %d MiB for %d streams", m.ID, grown>>20, streams)
			}
			return nil
		})
	}
}

// checkStored returns an error unless the member's copies of the account streams have at least so many bytes each.
func (m *member) checkStored(streams int, each int64) error {
	var stored int64
	for name, info := range m.walk() {
		if strings.Contains(name, "/grove-home-") && path.Ext(name) == ".blk" {
			stored += info.Size()
		}
	}
	if stored < int64(streams)*each {
		return fmt.Errorf("%s has stored %d bytes of %d streams", m.ID, stored, streams)
	}
	return nil
}

func TestEndedStreamLeavesNothingOnAnyMember(t *testing.T) {
	ctx, all := t.Context(), startCluster(t)
	first, absent := all[0], all[2]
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
