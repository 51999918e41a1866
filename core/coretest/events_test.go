package coretest

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// checkWatches compares what a watcher has received with the events that the committed transactions cause:
//
//   - Before a reply come all events up to its zxid, in order and once, and no others. A read shows the state of that zxid.
//   - A watch that the client sets again on a new connection tells what the client has missed.
//   - In a healthy cluster no event comes again after a move, if the frontend has said how far the client had read.
func checkWatches(transcripts []*transcript, committed []sdk.Transaction, healthy bool) error {
	model := &watchModel{committed: committed, nodes: make(map[string]sdk.Stat)}
	for i, t := range transcripts {
		sameSession := i > 0 && t.session == transcripts[i-1].session
		if !sameSession {
			model.read = make(map[sdk.Event]bool)
		}
		model.watches, model.noRepeats = make(map[watchKey]bool), healthy && sameSession && transcripts[i-1].complete
		if err := model.checkConnection(t.received); err != nil {
			return fmt.Errorf("%w (session %#x, connection %d)", err, t.session, i)
		}
	}
	return nil
}

// watchModel is a server for one client, as ZooKeeper's documentation describes it. It shares no code with package watch.
type watchModel struct {
	committed []sdk.Transaction
	applied   int                 // transactions, up to the last reply
	nodes     map[string]sdk.Stat // with Mzxid and Pzxid

	watches   map[watchKey]bool  // of the connection
	read      map[sdk.Event]bool // by the client in its session
	lastRead  int64              // the greatest zxid of those
	noRepeats bool
}

// checkConnection checks the messages of one connection.
func (m *watchModel) checkConnection(all []received) error {
	var events []sdk.Event
	for _, r := range all {
		if r.Event != nil {
			events = append(events, *r.Event)
			continue
		}
		var err error
		if due := m.advance(r.Zxid); r.op.Watches != nil {
			err = m.checkReturn(r.op.Watches, events)
		} else {
			err = cmp.Or(compareEvents(events, due), m.checkReply(r))
		}
		if err != nil {
			return fmt.Errorf("%w, at the reply to %v %s with zxid %#x", err, r.Kind, r.op.Path, r.Zxid)
		}
		applyReply(m.watches, r)
		m.noteRead(events)
		events = nil
	}
	m.noteRead(events)
	if len(events) == 0 || len(events) == len(all) { // without the reply to setWatches, the state of its events is unknown
		return nil
	}
	var due []sdk.Event
	for _, t := range m.committed[m.applied:] {
		due = append(due, fire(m.watches, t)...)
	}
	return compareEvents(events, due[:min(len(events), len(due))])
}

func (m *watchModel) noteRead(events []sdk.Event) {
	for _, e := range events {
		m.read[e], m.lastRead = true, max(m.lastRead, e.Zxid)
	}
}

// advance applies the transactions up to a zxid, and returns their events.
func (m *watchModel) advance(zxid int64) (due []sdk.Event) {
	for ; m.applied < len(m.committed) && m.committed[m.applied].Zxid <= zxid; m.applied++ {
		t := m.committed[m.applied]
		for _, c := range t.Changes {
			m.apply(t.Zxid, c)
		}
		due = append(due, fire(m.watches, t)...)
	}
	return due
}

func (m *watchModel) apply(zxid int64, c sdk.Change) {
	switch c.Kind {
	case sdk.Changed:
		m.nodes[c.Path] = sdk.Stat{Mzxid: zxid, Pzxid: m.nodes[c.Path].Pzxid}
		return
	case sdk.Created:
		m.nodes[c.Path] = sdk.Stat{Mzxid: zxid, Pzxid: zxid}
	case sdk.Deleted:
		delete(m.nodes, c.Path)
	}
	parent, _ := sdk.SplitPath(c.Path)
	m.nodes[parent] = sdk.Stat{Mzxid: m.nodes[parent].Mzxid, Pzxid: zxid}
}

// fire returns the events of a transaction, and removes the one-shot watches that they use up.
func fire(watches map[watchKey]bool, t sdk.Transaction) (events []sdk.Event) {
	kinds := map[sdk.ChangeKind]sdk.EventKind{sdk.Created: sdk.EventCreated, sdk.Changed: sdk.EventDataChanged, sdk.Deleted: sdk.EventDeleted}
	offer := func(e sdk.Event) {
		watched := false
		for key := range watches {
			if key.matches(e) {
				if watched = true; key.list < persistentList {
					delete(watches, key)
				}
			}
		}
		if watched {
			events = append(events, e)
		}
	}
	for _, c := range t.Changes {
		offer(sdk.Event{Kind: kinds[c.Kind], Path: c.Path, Zxid: t.Zxid})
		if parent, _ := sdk.SplitPath(c.Path); c.Kind != sdk.Changed {
			offer(sdk.Event{Kind: sdk.EventChildrenChanged, Path: parent, Zxid: t.Zxid})
		}
	}
	return events
}

// matches reports whether an event is one for the watch.
func (k watchKey) matches(e sdk.Event) bool {
	ofChildren := e.Kind == sdk.EventChildrenChanged
	switch k.list {
	case childList:
		return k.path == e.Path && (ofChildren || e.Kind == sdk.EventDeleted)
	case persistentList:
		return k.path == e.Path
	case recursiveList:
		return sdk.Below(e.Path, k.path) && !ofChildren
	}
	return k.path == e.Path && !ofChildren
}

// applyReply adds or removes the watches of a request that has got its reply.
func applyReply(watches map[watchKey]bool, r received) {
	switch op := r.op; {
	case op.Kind == sdk.OpExists && op.Watch && r.Code == sdk.CodeNoNode:
		watches[watchKey{existList, op.Path}] = true
	case r.Code != sdk.OK:
	case op.Kind == sdk.OpRemoveWatches:
		for _, key := range removedBy(op) {
			delete(watches, key)
		}
	case op.Type == sdk.WatchPersistent:
		watches[watchKey{persistentList, op.Path}] = true
	case op.Type == sdk.WatchRecursive:
		watches[watchKey{recursiveList, op.Path}] = true
	case op.Watch && op.Kind == sdk.OpGetChildren2:
		watches[watchKey{childList, op.Path}] = true
	case op.Watch:
		watches[watchKey{dataList, op.Path}] = true
	}
}

func removedBy(op sdk.Op) []watchKey {
	if op.Type == sdk.WatchChildren {
		return []watchKey{{childList, op.Path}}
	}
	return []watchKey{{dataList, op.Path}, {existList, op.Path}}
}

// checkReply checks that a reply agrees with the state of its zxid.
func (m *watchModel) checkReply(r received) error {
	switch r.Kind {
	case sdk.OpRemoveWatches:
		if had := slices.ContainsFunc(removedBy(r.op), func(key watchKey) bool { return m.watches[key] }); had != (r.Code == sdk.OK) {
			return fmt.Errorf("the server has other watches than its client: it answers %v", r.Code)
		}
	case sdk.OpGetData, sdk.OpExists, sdk.OpGetChildren2:
		if got, want := r.Result.Stat, m.nodes[r.op.Path]; got.Mzxid != want.Mzxid || got.Pzxid != want.Pzxid {
			return fmt.Errorf("a read shows another state than that of its zxid: mzxid %#x and pzxid %#x, want %#x and %#x",
				got.Mzxid, got.Pzxid, want.Mzxid, want.Pzxid)
		}
	}
	return nil
}

// checkReturn checks the events with which a server answers setWatches, and sets the watches that have not fired.
func (m *watchModel) checkReturn(again *sdk.Watches, events []sdk.Event) error {
	var due []sdk.Event
	lasting := make(map[watchKey]bool)
	for list, paths := range lists(again) {
		for _, path := range *paths {
			key := watchKey{watchList(list), path}
			if kind := m.missed(key, again.RelativeZxid); kind != 0 {
				due = append(due, sdk.Event{Kind: kind, Path: path, Zxid: -1})
				continue
			}
			if m.watches[key] = true; key.list >= persistentList {
				lasting[key] = true
			}
		}
	}
	for _, t := range m.committed[:m.applied] {
		if t.Zxid <= again.RelativeZxid {
			continue
		}
		// The client may have read only a part of the last transaction of which it has an event.
		mayRepeat := !m.noRepeats || t.Zxid == m.lastRead
		for _, e := range fire(lasting, t) {
			if !m.read[e] || mayRepeat && slices.Contains(events, e) {
				due = append(due, e)
			}
		}
	}
	return compareEvents(events, due)
}

// missed returns the event that a one-shot watch has missed since a zxid, or 0.
func (m *watchModel) missed(key watchKey, since int64) sdk.EventKind {
	switch stat, exists := m.nodes[key.path]; {
	case key.list == existList && exists:
		return sdk.EventCreated
	case (key.list == dataList || key.list == childList) && !exists:
		return sdk.EventDeleted
	case key.list == dataList && stat.Mzxid > since:
		return sdk.EventDataChanged
	case key.list == childList && stat.Pzxid > since:
		return sdk.EventChildrenChanged
	}
	return 0
}

// compareEvents returns an error for the first difference.
func compareEvents(got, due []sdk.Event) error {
	for i := range max(len(got), len(due)) {
		switch {
		case i < len(got) && i < len(due) && got[i] == due[i]:
		case i < len(due) && !slices.Contains(got[min(i, len(got)):], due[i]):
			return fmt.Errorf("an event is lost or late: %s", describe(due[i]))
		default:
			return fmt.Errorf("an event comes twice, out of order or without a watch: %s", describe(got[i]))
		}
	}
	return nil
}

func describe(e sdk.Event) string { return fmt.Sprintf("%v %s of zxid %#x", e.Kind, e.Path, e.Zxid) }
