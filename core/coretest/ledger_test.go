package coretest

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

func command(index, term uint64, data string) []*raft.Log {
	return []*raft.Log{{Index: index, Term: term, Data: []byte(data)}}
}

func memberList(index uint64, voters ...raft.ServerID) []*raft.Log {
	var list raft.Configuration
	for _, id := range voters {
		list.Servers = append(list.Servers, raft.Server{ID: id})
	}
	return []*raft.Log{{Index: index, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(list)}}
}

// Each story begins with three voters, of which a has written the entry x.
func TestLedger(t *testing.T) {
	x := command(2, 1, "x")
	for name, story := range map[string]struct {
		play func(*ledger)
		want string
	}{
		"two of three":   {func(l *ledger) { l.wrote("b", x, true); l.applies("c", x[0]) }, ""},
		"one of three":   {func(l *ledger) { l.applies("a", x[0]) }, "without a majority"},
		"not synced":     {func(l *ledger) { l.wrote("b", x, false); l.applies("a", x[0]) }, "without a majority"},
		"an observer":    {func(l *ledger) { l.wrote("d", x, true); l.applies("a", x[0]) }, "without a majority"},
		"deleted":        {func(l *ledger) { l.wrote("b", x, true); l.deleted("b", 2, 2); l.applies("a", x[0]) }, "without a majority"},
		"on a lost disk": {func(l *ledger) { l.wrote("b", x, true); l.forget("b"); l.applies("a", x[0]) }, ""},
		"a later member list": {func(l *ledger) {
			l.wrote("d", x, true)
			l.wrote("a", memberList(3, "a", "b", "d"), true)
			l.applies("a", x[0])
		}, ""},
		"another entry applied": {func(l *ledger) {
			l.wrote("b", x, true)
			l.applies("a", x[0])
			l.applies("c", command(2, 2, "y")[0])
		}, "two entries"},
		"another entry written": {func(l *ledger) { l.wrote("b", command(2, 1, "y"), true) }, "two entries"},
		"lost at a restart":     {func(l *ledger) { l.opened("a", memberList(1, "a", "b", "c"), true) }, "is lost"},
		"an older term":         {func(l *ledger) { l.hasTerm("a", 3); l.hasTerm("a", 2) }, "decreases"},
		"a new disk":            {func(l *ledger) { l.hasTerm("a", 3); l.forget("a"); l.hasTerm("a", 0) }, ""},
		"two votes":             {func(l *ledger) { l.voted("a", 3, "b"); l.voted("a", 3, "c") }, "two votes"},
		"two leaders":           {func(l *ledger) { l.elected("a", 3); l.elected("b", 3) }, "two leaders"},
	} {
		t.Run(name, func(t *testing.T) {
			l, founders := newLedger(), memberList(1, "a", "b", "c")
			l.wrote("a", founders, true)
			l.wrote("b", founders, true)
			l.applies("a", founders[0])
			l.wrote("a", x, true)
			story.play(l)
			says(t, errors.Join(l.broken...), story.want)
		})
	}
}
