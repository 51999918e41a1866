package core

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/session/holdings"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// clientsTime is how long another member may take to tell its clients.
const clientsTime = time.Second

// clientTold is a client as a member tells another one, in a JSON list. Keys are only added, because members of two releases
// can run side by side.
type clientTold struct {
	Session   int64          `json:"session"`
	Connected int64          `json:"connected"` // milliseconds since the Unix epoch
	Who       []sdk.Identity `json:"who"`       // as others may see it
}

// Clients implements sdk.Host. Other members are asked at once. One that does not answer in time has no clients in the
// result.
func (n *Node) Clients(ctx context.Context) map[int64]sdk.ClientState {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(clientsTime))
	defer cancel()
	clients := make(map[int64]sdk.ClientState)
	var mu sync.Mutex // guards clients
	add := func(member string, list []clientTold) {
		mu.Lock()
		defer mu.Unlock()
		for _, c := range list {
			clients[c.Session] = sdk.ClientState{Member: member, Connected: time.UnixMilli(c.Connected), Who: c.Who}
		}
	}
	var asking sync.WaitGroup
	for _, member := range n.store.OtherMembers(n.cfg.ID) {
		asking.Go(func() {
			var list []clientTold
			text, err := n.log.Call(ctx, member, question.Clients, nil)
			if err == nil && json.Unmarshal(text, &list) == nil {
				add(member, list)
			}
		})
	}
	add(n.cfg.ID, n.connections.clientsHere())
	asking.Wait()
	return clients
}

// answer answers question.Clients.
func (c *connections) answer(context.Context, []byte) ([]byte, error) {
	return json.Marshal(c.clientsHere())
}

// clientsHere are the clients of this node.
func (c *connections) clientsHere() []clientTold {
	all := c.list()
	list := make([]clientTold, 0, len(all))
	for _, served := range all {
		client := clientTold{Session: served.Info().ID, Connected: served.Since().UnixMilli()}
		for _, identity := range tree.WithoutListedMarks(served.Identities()) {
			client.Who = append(client.Who, identity.Shown())
		}
		list = append(list, client)
	}
	return list
}

// Inspect carries out a read as a superuser, and leaves out the data. It needs no leader. The error of a failed read is
// its code.
func (n *Node) Inspect(ctx context.Context, op sdk.Op) (result sdk.Result, _ error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return result, err
	}
	var code sdk.Code
	n.store.View(func(s *fsm.State) { result, code = s.Tree.Read([]sdk.Identity{sdk.Super}, &op) })
	result.Data = nil
	return result, code.Err()
}

// LeaseUsers returns the user that has asked for a lease or, if that is unknown, the identities that may renew it.
func (n *Node) LeaseUsers(id int64) (users []string) {
	n.store.View(func(s *fsm.State) {
		if user := s.Holdings.UserOfLease(id); user != "" && user != holdings.Anyone {
			users = []string{user}
			return
		}
		_, acl, _, _ := s.Tree.Get(sdk.LeasesRoot + "/" + strconv.FormatInt(id, 10))
		for _, entry := range acl {
			if shown := entry.Shown(); entry.Perms&sdk.PermWrite != 0 && shown != sdk.Anyone {
				users = append(users, shown.Scheme+":"+shown.ID)
			}
		}
	})
	return users
}

// listed is how much is copied for a list before the state is let go for others.
const listed = 1024

// Sessions implements sdk.Host. The list is made in stretches, so that nobody waits for it, and is not of one moment:
// what was there all the while is in it once.
func (n *Node) Sessions(ctx context.Context) ([]sdk.SessionState, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	return inspector{n.store, n.connections}.sessions(ctx)
}

// inspector lists the sessions with their ephemeral nodes and watches.
type inspector struct {
	store       *store.Store
	connections *connections
}

func (in inspector) sessions(ctx context.Context) ([]sdk.SessionState, error) {
	watches, err := in.watchesBySession(ctx)
	if err != nil {
		return nil, err
	}
	ids := in.sessionIDs()
	list := make([]sdk.SessionState, 0, len(ids))
	for _, id := range ids {
		state, owned := in.sessionState(id)
		if state.ID == 0 {
			continue // it has ended meanwhile
		}
		if state.Ephemerals, err = in.owned(ctx, id, owned); err != nil {
			return nil, err
		}
		state.Watches = watches[id]
		list = append(list, state)
	}
	return list, nil
}

func (in inspector) sessionIDs() []int64 {
	ids := store.Get(in.store, func(s *fsm.State) []int64 { return s.Sessions.Keys() })
	slices.Sort(ids)
	return ids
}

// sessionState is a session without what it watches and owns; of that, what it owned. Nothing when there is none.
func (in inspector) sessionState(id int64) (s sdk.SessionState, owned []tree.Owned) {
	c := in.connections
	c.view(func() {
		registered := c.state.Sessions.Get(id)
		if registered == nil {
			return
		}
		s = sdk.SessionState{ID: id, Timeout: registered.After(), Here: c.served[id] != nil}
		if registered.Opened != 0 {
			s.Opened = time.UnixMilli(registered.Opened)
		}
		owned = c.state.Tree.Owned(id)
	})
	return s, owned
}

// owned are the paths of a session's ephemerals, ascending.
func (in inspector) owned(ctx context.Context, id int64, nodes []tree.Owned) (paths []string, err error) {
	for some := range slices.Chunk(nodes, listed) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		in.store.View(func(s *fsm.State) { paths = s.Tree.OwnedPaths(paths, id, some) })
	}
	slices.Sort(paths)
	return paths, nil
}

// watchesBySession are the watches of the sessions that this node serves.
func (in inspector) watchesBySession(ctx context.Context) (map[int64][]sdk.Watched, error) {
	by := make(map[int64][]sdk.Watched)
	some := make([]sessionsWatch, 0, listed)
	for next, more := 0, true; more; more = next != 0 {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		some, next = in.someWatches(some[:0], next)
		for _, w := range some {
			by[w.session] = append(by[w.session], w.Watched)
		}
	}
	return by, nil
}

// sessionsWatch is a watch and whose it is.
type sessionsWatch struct {
	session int64
	sdk.Watched
}

// someWatches appends what stands in the next places of the watch table.
func (in inspector) someWatches(dst []sessionsWatch, from int) (some []sessionsWatch, next int) {
	c := in.connections
	c.view(func() {
		next = c.watch.Some(from, listed, func(id watch.ID, kind watch.Kind, path string) {
			dst = append(dst, sessionsWatch{c.byID[id].Info().ID, sdk.Watched{Path: path, Type: watchType(kind)}})
		})
	})
	return dst, next
}

func watchType(kind watch.Kind) sdk.WatchType {
	switch kind {
	case watch.Child:
		return sdk.WatchChildren
	case watch.Persistent:
		return sdk.WatchPersistent
	case watch.Recursive:
		return sdk.WatchRecursive
	}
	return sdk.WatchData
}
