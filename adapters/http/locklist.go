package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/adapters/http/internal/lock"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Inspector answers from the state of this member, without a session. The server decides what a caller sees of the answers.
type Inspector interface {
	// Inspect carries out a read as a superuser, and leaves out the data. The error of a failed read is its code.
	Inspect(ctx context.Context, op sdk.Op) (sdk.Result, error)
	// LeaseUsers returns the user that has asked for a lease or, if that is unknown, the identities that may renew it.
	LeaseUsers(id int64) []string
	// Identify returns all identities of a caller as in Config.ClusterDenials, and its account if it has logged in to any.
	Identify(ctx context.Context, who []sdk.Identity, user, password string) ([]sdk.Identity, *access.Caller, error)
}

// A page of the list has at most so many locks, with so many contenders each, and looks at so many paths and leases.
const (
	mostLocks      = 500
	mostContenders = 50
	mostLockPaths  = 5000
	mostLockLeases = 50_000
)

// contender is a session or a lease that holds a lock or waits for it. Of a private node only the first three are known.
type contender struct {
	Node    string   `json:"node,omitempty"` // not for an operator that may not list the lock
	Holds   bool     `json:"holds"`
	Shared  bool     `json:"shared"`
	Session string   `json:"session,omitempty"`
	Lease   string   `json:"lease,omitempty"`
	Since   int64    `json:"since,omitempty"` // when it entered the queue, milliseconds since 1970
	Address string   `json:"address,omitempty"`
	Who     []string `json:"who,omitempty"`
	Usable  bool     `json:"usable,omitempty"` // it holds the lock with a lease that the caller may use
}

// queue is one lock in the list.
type queue struct {
	Path       string      `json:"path"`
	Holding    int         `json:"holding"`
	Waiting    int         `json:"waiting"`
	Contenders []contender `json:"contenders"`
}

// lockList is a page of the locks.
type lockList struct {
	Locks    []queue  `json:"locks"`
	Complete bool     `json:"complete"`          // nothing is missing, and no page follows
	Missing  []string `json:"missing,omitempty"` // names what the list leaves out
	Next     string   `json:"next,omitempty"`
}

// getLocks answers with the nodes below which sessions or leases have numbered nodes, or the keys of etcd's locks. An
// operator with the right sessions gets all of them, and other callers those that they may list.
func (l locks) getLocks(c *call) (any, error) {
	seer, err := l.sessions.newSeer(c)
	if err != nil {
		return nil, err
	}
	list := lockList{Locks: []queue{}}
	parents, err := l.findLocks(seer, &list)
	if err != nil {
		return nil, err
	}
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(parents)), func(path string) bool { return path <= c.query.Get("after") })
	if len(paths) > 0 {
		seer.clients = l.sessions.host.Clients(c.ctx)
	}
	for i, path := range paths {
		if i == mostLockPaths && len(list.Locks) == 0 {
			list.lacks(fmt.Sprintf("the locks after %d that you may not read", mostLockPaths))
			break
		}
		if i == mostLockPaths || len(list.Locks) == mostLocks {
			list.Next = list.Locks[len(list.Locks)-1].Path // never a hidden lock, whose path is secret
			break
		}
		q, err := seer.queueOf(path, parents[path])
		switch {
		case err == sdk.CodeNoAuth:
			list.lacks("locks whose ACLs do not let you read them")
		case err != nil:
			return nil, err
		case len(q.Contenders) > 0:
			list.Locks = append(list.Locks, q)
		}
	}
	list.Complete = len(list.Missing) == 0 && list.Next == ""
	return list, nil
}

func (list *lockList) lacks(what string) {
	if !slices.Contains(list.Missing, what) {
		list.Missing = append(list.Missing, what)
	}
}

func isHiddenOrGone(code sdk.Code) bool {
	return code == sdk.CodeNoAuth || code == sdk.CodeNoNode || code == sdk.CodeNoLease
}

// findLocks returns the paths of the locks that the caller may learn of. A lock of etcd has the names of its keys.
func (l locks) findLocks(s *seer, list *lockList) (map[string][]string, error) {
	parents := make(map[string][]string)
	add := func(paths []string, lease int64) {
		for _, path := range paths {
			parent, name := sdk.SplitPath(path)
			switch parent, isKey := cmp.Or(parent, "/"), lease != 0 && name == strconv.FormatInt(lease, 16); {
			case !isKey && !lock.MayContend(name):
			case s.view.hides(path) && !(s.isOperator() && s.inspector != nil):
				list.lacks("locks in spaces that you may not read")
			case isKey:
				parents[parent] = append(parents[parent], name)
			case parents[parent] == nil:
				parents[parent] = nil
			}
		}
	}
	noLeases, err := s.call.query.flag("no_leases")
	if err != nil {
		return nil, err
	}
	sessions, err := l.sessions.all(s.call)
	if err != nil {
		return nil, err
	}
	for i := range sessions {
		add(sessions[i].Ephemerals, 0)
	}
	if noLeases {
		return parents, nil
	}
	release, err := l.sessions.leaseScan.Take(s.call.ctx, s.call.login.owner(), s.call.login)
	if err != nil {
		return nil, busy(err)
	}
	defer release()
	leases, _, err := s.inspect(true, sdk.Op{Kind: sdk.OpGetChildren, Path: sdk.LeasesRoot})
	if len(leases.Children) > mostLockLeases {
		list.lacks(fmt.Sprintf("locks of leases beyond the first %d", mostLockLeases))
	}
	for _, name := range leases.Children[:min(len(leases.Children), mostLockLeases)] {
		id, _ := strconv.ParseInt(name, 10, 64) // only the server names these nodes
		lease, hidden, err := s.inspect(true, sdk.Op{Kind: sdk.OpGetLease, Lease: id, Version: sdk.AnyVersion})
		if err != nil {
			return nil, err
		}
		if hidden {
			list.lacks("locks of leases that you may not use")
		}
		add(lease.Children, id)
	}
	return parents, err
}

// inspect reads as a superuser if it should and can, and otherwise as the caller. A hidden or missing node is no error.
func (s *seer) inspect(super bool, op sdk.Op) (result sdk.Result, hidden bool, err error) {
	var m sdk.Message
	if super && s.inspector != nil {
		m.Result, err = s.inspector.Inspect(s.call.ctx, op)
		m.Code, _ = errors.AsType[sdk.Code](err)
	} else {
		m, err = s.call.do(op)
	}
	if isHiddenOrGone(m.Code) {
		return sdk.Result{}, m.Code == sdk.CodeNoAuth, nil
	}
	return m.Result, false, err
}

// queueOf counts the contenders of a lock, and finds the owners of the first contenders. The error is sdk.CodeNoAuth if
// the lock is hidden.
func (s *seer) queueOf(path string, keys []string) (queue, error) {
	q, children := queue{Path: path}, sdk.Op{Kind: sdk.OpGetChildren, Path: path}
	parent, private, err := s.inspect(false, children)
	hidden := private
	if private && s.isOperator() {
		parent, hidden, err = s.inspect(true, children)
	}
	if hidden || err != nil {
		return q, cmp.Or[error](err, sdk.CodeNoAuth)
	}
	entries := lock.Queue(parent.Children)
	if len(keys) > 0 {
		entries, err = s.queueOfKeys(path, keys)
	}
	for i, e := range entries {
		if e.Holds {
			q.Holding++
		} else {
			q.Waiting++
		}
		if i < mostContenders && err == nil {
			var one contender
			one, err = s.contenderAt(sdk.JoinPath(path, e.Name), e)
			if private {
				one.Node = ""
			}
			q.Contenders = append(q.Contenders, one)
		}
	}
	return q, err
}

// queueOfKeys orders the keys of a lock of etcd. The oldest key holds the lock.
func (s *seer) queueOfKeys(path string, keys []string) (entries []lock.Entry, _ error) {
	created := make(map[string]int64, len(keys))
	for _, name := range keys {
		node, _, err := s.inspect(true, sdk.Op{Kind: sdk.OpExists, Path: sdk.JoinPath(path, name)})
		if err != nil {
			return nil, err
		}
		if node.Stat.Czxid != 0 {
			created[name] = node.Stat.Czxid
		}
	}
	older := func(a, b string) int { return cmp.Or(cmp.Compare(created[a], created[b]), cmp.Compare(a, b)) }
	for i, name := range slices.SortedFunc(maps.Keys(created), older) {
		entries = append(entries, lock.Entry{Name: name, Holds: i == 0})
	}
	return entries, nil
}

func (s *seer) contenderAt(path string, e lock.Entry) (contender, error) {
	one := contender{Node: path, Holds: e.Holds, Shared: e.Shared}
	node, _, err := s.inspect(s.seesUsers(path), sdk.Op{Kind: sdk.OpGetNode, Path: path})
	if err != nil || node.Attributes == nil {
		return one, err
	}
	one.Since = node.Stat.Ctime
	if lease := node.Attributes.Lease; lease != 0 {
		one.Lease, one.Who = leaseID(lease), s.usersOfLease(lease, path)
	} else if owner := node.Stat.EphemeralOwner; owner != 0 {
		one.Session = sessionID(owner)
		one.Address, one.Who = s.clientOf(owner, path)
	}
	if one.Holds && one.Lease != "" {
		var hidden bool
		_, hidden, err = s.inspect(false, sdk.Op{Kind: sdk.OpGetLease, Lease: node.Attributes.Lease, Limit: -1})
		one.Usable = !hidden
	}
	return one, err
}

// usersOfLease returns who has a lease with nodes at some paths, if the caller may learn that.
func (s *seer) usersOfLease(id int64, paths ...string) []string {
	if s.inspector == nil || !s.seesUsers(paths...) {
		return nil
	}
	return s.inspector.LeaseUsers(id)
}
