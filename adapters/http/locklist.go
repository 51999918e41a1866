package http

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/adapters/http/internal/lock"
	"github.com/grove-coordination/grove/sdk"
)

// The list of locks has at most so many, with so many contenders each, and looks at so many leases.
const (
	mostLocks      = 500
	mostContenders = 50
	mostLeases     = 5000
)

// contender is a session or a lease that holds a lock or waits for it. Of a private node only the first three are known.
type contender struct {
	Node    string `json:"node"`
	Holds   bool   `json:"holds"`
	Shared  bool   `json:"shared"`
	Session string `json:"session,omitempty"`
	Lease   string `json:"lease,omitempty"`
	Since   int64  `json:"since,omitempty"` // when it entered the queue, milliseconds since 1970
}

// queue is one lock in the list.
type queue struct {
	Path       string      `json:"path"`
	Holding    int         `json:"holding"`
	Waiting    int         `json:"waiting"`
	Contenders []contender `json:"contenders"`
}

// lockList is the answer with all locks.
type lockList struct {
	Locks    []queue `json:"locks"`
	Complete bool    `json:"complete"` // false if ACLs hide some locks or leases, or a limit is reached
}

// getLocks answers with the nodes below which sessions or leases have numbered nodes.
func (l locks) getLocks(c *call) (any, error) {
	if err := c.syncOnce(); err != nil {
		return nil, err
	}
	owned, complete, err := leasedNodes(c)
	if err != nil {
		return nil, err
	}
	sessions, err := l.sessions.all(c)
	if err != nil {
		return nil, err
	}
	for i := range sessions {
		owned = append(owned, sessions[i].Ephemerals...)
	}
	view, err := viewOf(c)
	if err != nil {
		return nil, err
	}
	parents := make(map[string]bool)
	for _, path := range owned {
		if parent, name := sdk.SplitPath(path); lock.MayContend(name) && !view.hides(path) {
			parents[cmp.Or(parent, "/")] = true
		}
	}
	list := lockList{Locks: []queue{}, Complete: complete && len(parents) <= mostLocks}
	for _, path := range slices.Sorted(maps.Keys(parents))[:min(len(parents), mostLocks)] {
		m, err := c.do(sdk.Op{Kind: sdk.OpGetChildren, Path: path})
		if isHiddenOrGone(m.Code) {
			list.Complete = list.Complete && m.Code != sdk.CodeNoAuth
			continue
		}
		if err != nil {
			return nil, err
		}
		q, err := queueOf(c, path, lock.Queue(m.Result.Children))
		if err != nil {
			return nil, err
		}
		if len(q.Contenders) > 0 {
			list.Locks = append(list.Locks, q)
		}
	}
	return list, nil
}

func isHiddenOrGone(code sdk.Code) bool {
	return code == sdk.CodeNoAuth || code == sdk.CodeNoNode || code == sdk.CodeNoLease
}

// leasedNodes returns the paths that are attached to the leases which the caller may use, and whether these are all leases.
func leasedNodes(c *call) (paths []string, complete bool, err error) {
	all, err := c.do(sdk.Op{Kind: sdk.OpGetChildren, Path: sdk.LeasesRoot})
	if isHiddenOrGone(all.Code) {
		return nil, all.Code != sdk.CodeNoAuth, nil
	}
	names := all.Result.Children
	complete = len(names) <= mostLeases
	for _, name := range names[:min(len(names), mostLeases)] {
		id, _ := strconv.ParseInt(name, 10, 64) // only the server names these nodes
		m, err := c.do(sdk.Op{Kind: sdk.OpGetLease, Lease: id, Version: sdk.AnyVersion})
		if err != nil && !isHiddenOrGone(m.Code) {
			return nil, false, err
		}
		paths, complete = append(paths, m.Result.Children...), complete && m.Code != sdk.CodeNoAuth
	}
	return paths, complete, err
}

// queueOf counts the contenders of a lock, and finds the owners of the first ones.
func queueOf(c *call, path string, entries []lock.Entry) (queue, error) {
	q := queue{Path: path}
	for i, e := range entries {
		if e.Holds {
			q.Holding++
		} else {
			q.Waiting++
		}
		if i >= mostContenders {
			continue
		}
		one := contender{Node: sdk.JoinPath(path, e.Name), Holds: e.Holds, Shared: e.Shared}
		m, err := c.do(sdk.Op{Kind: sdk.OpGetNode, Path: one.Node})
		if err != nil && !isHiddenOrGone(m.Code) {
			return q, err
		}
		if err == nil {
			one.Since, one.Lease = m.Result.Stat.Ctime, leaseID(m.Result.Attributes.Lease)
		}
		if owner := m.Result.Stat.EphemeralOwner; owner != 0 && one.Lease == "" {
			one.Session = sessionID(owner)
		}
		q.Contenders = append(q.Contenders, one)
	}
	return q, nil
}
