package resume

import (
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

func TestReplaySaysWhenItIsIncomplete(t *testing.T) {
	restore := func(m *fsm.Machine) {
		m.Feed.BeginEpoch(10, 100)
		m.Zxid = 100
	}
	for name, c := range map[string]struct {
		after  int64
		change func(*fsm.Machine)
		lost   bool
	}{
		"the feed has all":          {5, func(*fsm.Machine) {}, false},
		"the feed has dropped some": {5, func(m *fsm.Machine) { m.Feed.Forget(10) }, true},
		"the server is behind":      {11, func(*fsm.Machine) {}, true},
		"a restore has undone some": {11, restore, true},
		"a restore has undone none": {10, restore, false},
	} {
		s := filled(10)
		s.Update(c.change)
		connection := session.NewServed(nil, sdk.SessionInfo{ID: 7}, 1, 2, 1, nil)
		r := New(t.Context(), Config{Store: s}).PrepareAfter(t.Context(), connection, nil, &sdk.Watches{Recursive: []string{"/app"}}, c.after)
		var events []sdk.Event
		s.View(func(state *fsm.State) { r.Deliver(state, func(e *sdk.Event) { events = append(events, *e) }) })
		if slices.Contains(events, sdk.Event{Kind: watchext.EventLost, Path: "/", Zxid: -1}) != c.lost {
			t.Errorf("%s: the events are %v", name, events)
		}
	}
}

func TestReadChangedNamesOnlyWhatTheClientMayRead(t *testing.T) {
	s := filled(3)
	s.Update(func(m *fsm.Machine) {
		closed := []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}
		m.Tree.Write(tree.Stamp{Zxid: 3}, tree.Actor{}, &sdk.Op{Kind: sdk.OpCreate, Path: "/app", ACL: sdk.OpenACL()}, nil)
		m.Tree.Write(tree.Stamp{Zxid: 3}, tree.Actor{}, &sdk.Op{Kind: sdk.OpCreate, Path: "/app/service-1", ACL: closed}, nil)
	})
	s.View(func(state *fsm.State) {
		result, ok := ReadChanged(state, nil, "/app", 1)
		if !ok || !slices.Equal(result.Multi[0].Children, []string{"/app/service-2/member"}) {
			t.Errorf("the result is %+v", result.Multi)
		}
	})
	filled(3).View(func(state *fsm.State) {
		result, ok := ReadChanged(state, nil, "/other", 0)
		if !ok || len(result.Multi) != 1 {
			t.Errorf("another subtree has %+v", result.Multi)
		}
	})
}
