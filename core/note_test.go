package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
)

func noted(note sdk.Note, op sdk.Op) sdk.Op {
	op.Note = &note
	return op
}

func saying(message string, op sdk.Op) sdk.Op { return noted(sdk.Note{Message: message}, op) }

// historyNotes returns the notes in the history of a node, the oldest first.
func (c *client) historyNotes(path string) (notes []sdk.Note) {
	c.t.Helper()
	parent := history.EntriesPath(path)
	for _, name := range c.must(sdk.Op{Kind: sdk.OpGetChildren, Path: parent}).Result.Children {
		entry, err := history.ParseEntry(c.must(get(parent + "/" + name)).Result.Data)
		if err != nil {
			c.t.Fatal(err)
		}
		notes = append(notes, entry.Note)
	}
	return notes
}

// feedNotes returns the notes that a reader finds in the change log after a zxid.
func feedNotes(t *testing.T, n *Node, who []sdk.Identity, from int64) (notes []sdk.Note) {
	t.Helper()
	follower, err := n.FollowAs(within(t), who, sdk.Following{From: from})
	if err != nil {
		t.Fatal(err)
	}
	defer follower.Close()
	last := store.Get(n.store, func(s *fsm.State) int64 { return s.Feed.Last() })
	for batch := make([]sdk.Transaction, 16); from < last; {
		count, err := follower.Next(within(t), batch)
		if err != nil {
			t.Fatal(err)
		}
		for _, got := range batch[:count] {
			from = got.Zxid
			if got.Note != nil {
				notes = append(notes, *got.Note)
			}
		}
	}
	return notes
}

// turnHistoryOn turns the history of a subtree on, in a cluster without spaces.
func (c *client) turnHistoryOn(path, policy string) {
	c.t.Helper()
	for _, parent := range []string{sdk.GroveRoot, history.Root, history.PoliciesRoot} {
		c.ask(create(parent, "")) // it may exist
	}
	c.must(create(history.PolicyPath(path), policy))
}

func TestNoteOutlastsItsLeaderAndASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		awaitLevel(t, c.nodes[leader])
		writer := operator(t, c.nodes[leader])
		writer.turnHistoryOn("/a", `{"keep":5}`)
		from := writer.must(create("/b", "")).Zxid
		want := []sdk.Note{
			{Message: "a \"quote\", a \\, a\ttab, <b> and 茶", Marker: sdk.MarkImport},
			{Marker: sdk.MarkRevert, Reverts: 9, BackTo: 7},
		}
		writer.must(noted(want[0], multiOf(create("/a", "1"), set("/b", "1"))))
		writer.must(noted(want[1], set("/a", "2")))
		writer.must(set("/a", "3"))
		c.agree()
		c.stop(leader)
		c.leader()
		c.restart(leader)
		c.agree()
		awaitServing(t, c.nodes[leader])
		(&teams{t: t, node: c.nodes[followers[0]]}).restart()
		for i, n := range c.nodes {
			if got := feedNotes(t, n, []sdk.Identity{sdk.Super}, from); !slices.Equal(got, want) {
				t.Errorf("the change log of member %d has %+v", i, got)
			}
		}
		if got := operator(t, c.nodes[leader]).historyNotes("/a"); !slices.Equal(got, append(want, sdk.Note{})) {
			t.Errorf("the history has %+v", got)
		}
	})
}

// Ruby owns the space. Nora may read /open/shared until an ACL shuts her out, and must not learn why.
func TestMessageIsOnlyForReadersOfTheChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(create("/open", ""))
		from := w.root.must(create("/open/shared", "")).Zxid
		ruby, subscriber := w.as("ruby"), newProcess(t, w.node, w.login("nora"), "/open", "/apps")
		subscriber.drain()
		private := create("/open/private", "")
		private.ACL = onlyFor("ruby")
		ruby.must(saying("in the space", create("/apps/red/a", "")))
		ruby.must(saying("private", private))
		ruby.must(saying("public", create("/open/public", "")))
		ruby.must(saying("nora leaves", sdk.Op{Kind: sdk.OpSetACL, Path: "/open/shared", ACL: onlyFor("ruby"), Version: sdk.AnyVersion}))

		for account, want := range map[string]string{"ruby": "in the space, private, public, nora leaves", "nora": "public"} {
			var messages []string
			for _, note := range feedNotes(t, w.node, w.login(account), from) {
				messages = append(messages, note.Message)
			}
			if got := strings.Join(messages, ", "); got != want {
				t.Errorf("the feed of %s has the messages %q, want %q", account, got, want)
			}
		}
		var delivered []string
		for len(subscriber.next()) > 0 {
			for _, change := range subscriber.page.Changes {
				delivered = append(delivered, fmt.Sprint(change.Path, " ", change.Note))
			}
		}
		if want := []string{"/open/public &{public  0 0}", "/open/shared <nil>"}; !slices.Equal(delivered, want) {
			t.Errorf("the subscriber gets %q, want %q", delivered, want)
		}
	})
}

func TestBadNoteIsRefusedBeforeTheLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		ruby := w.as("ruby")
		before := ruby.must(saying(strings.Repeat("x", sdk.MaxMessage), create("/apps/red/a", ""))).Zxid
		for note, want := range map[sdk.Note]string{
			{Message: strings.Repeat("x", sdk.MaxMessage+1)}: "the limit is 512",
			{Message: "two\r\nlines"}:                        "U+000D",
			{Message: "\x1b[2J"}:                             "U+001B",
			{Message: "\u009b2J"}:                            "U+009B",
			{Message: "a\u2028b"}:                            "U+2028",
			{Message: "\xff"}:                                "UTF-8",
			{Marker: "magic"}:                                "import, copy or revert",
			{Reverts: 5}:                                     "only with the marker revert",
			{Marker: sdk.MarkRevert, Reverts: 5, BackTo: 6}:  "in their order",
		} {
			if reason := ruby.gets(sdk.CodeBadArguments, noted(note, set("/apps/red/a", "x"))); !strings.Contains(reason, want) {
				t.Errorf("%.30q is refused with %q, want %q", note.Message, reason, want)
			}
		}
		if after := ruby.must(set("/apps/red/a", "x")).Zxid; after != before+1 {
			t.Errorf("the refused writes have taken %d zxids", after-before-1)
		}
	})
}

// A member of the last release could not read a record with a note.
func TestBelowItsLevelAMessageIsRefusedAndAMarkerDropped(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.node.store.Update(func(m *fsm.Machine) { m.Level = feature.Floor }) // as after an upgrade
		ruby := w.as("ruby")
		from := ruby.must(create(history.PolicyPath("/apps/red"), `{"keep":5}`)).Zxid
		if reason := ruby.gets(sdk.CodeBadArguments, saying("why", create("/apps/red/a", ""))); !strings.Contains(reason, "grove member upgrade") {
			t.Errorf("the reason is %q", reason)
		}
		ruby.must(noted(sdk.Note{Marker: sdk.MarkImport}, create("/apps/red/a", "")))
		kept, published := ruby.historyNotes("/apps/red/a"), feedNotes(t, w.node, w.login("ruby"), from)
		if !slices.Equal(kept, []sdk.Note{{}}) || published != nil {
			t.Errorf("the history has %+v, and the change log %+v", kept, published)
		}
	})
}

func TestMessageCountsInTheLimits(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		ruby := w.as("ruby")
		ruby.must(create(history.PolicyPath("/apps/red"), `{"keep":100,"bytes":10000}`))
		ruby.must(create("/apps/red/a", ""))
		var kept, bytes [2]int
		for i, message := range []string{"", strings.Repeat("x", sdk.MaxMessage)} {
			var last int64
			for range 50 {
				last = ruby.must(saying(message, set("/apps/red/a", ""))).Zxid
			}
			kept[i] = len(ruby.historyNotes("/apps/red/a"))
			bytes[i] = int(store.Get(w.node.store, func(s *fsm.State) int64 { return s.Feed.BytesAfter(last - 1) }))
		}
		if kept[1] > 10000/(256+sdk.MaxMessage) || kept[0] <= kept[1] || bytes[1] < bytes[0]+sdk.MaxMessage {
			t.Errorf("without and with a message, the history keeps %d changes, and a change counts %d bytes in the change log", kept, bytes)
		}
	})
}

// Every part of a multi is an Op, so a field that few writes use must take no further room.
func TestNoteAddsNothingToAnOperation(t *testing.T) {
	if size := unsafe.Sizeof(sdk.Op{}); size > 280 {
		t.Errorf("an operation takes %d bytes", size)
	}
}
