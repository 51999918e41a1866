package http

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

// lease is a lease in an answer. The id is a text, because JavaScript rounds large numbers.
type lease struct {
	ID  string `json:"lease"`
	TTL int64  `json:"ttl"`
}

func leaseOf(a *sdk.Attributes) lease { return lease{leaseID(a.Lease), a.TTL} }

// leaseID writes the id of a lease, or "" for none.
func leaseID(id int64) string {
	if id == 0 {
		return ""
	}
	return strconv.FormatInt(id, 10)
}

// grant is the body of a request for a lease.
type grant struct {
	TTL int64          `json:"ttl"`
	ACL []jsonop.Entry `json:"acl"`
}

func (l locks) grantLease(c *call, wanted *grant) (any, error) {
	if wanted.TTL < sdk.MinLeaseTTL || wanted.TTL > sdk.MaxLeaseTTLAtLevel4 {
		return nil, bad("ttl: %d is not a number of milliseconds from %d to %d", wanted.TTL, sdk.MinLeaseTTL, int64(sdk.MaxLeaseTTLAtLevel4))
	}
	acl, err := jsonop.ParseACL(wanted.ACL)
	if err != nil {
		return nil, err
	}
	m, err := c.do(sdk.Op{Kind: sdk.OpGrantLease, TTL: wanted.TTL, ACL: acl})
	if err != nil {
		return nil, err
	}
	return created{leaseOf(m.Result.Attributes)}, nil
}

// useLease carries out an operation on the lease that the parameter names.
func useLease(c *call, kind sdk.OpKind) (sdk.Message, error) {
	id, err := jsonop.ParseLease(c.query.Get("lease"))
	if err != nil {
		return sdk.Message{}, err
	}
	return c.do(sdk.Op{Kind: kind, Lease: id})
}

// renewLease has no body: a page of another site cannot send PUT without asking first.
func (l locks) renewLease(c *call) (any, error) {
	m, err := useLease(c, sdk.OpRenewLease)
	if err != nil {
		return nil, err
	}
	return leaseOf(m.Result.Attributes), nil
}

func (l locks) revokeLease(c *call) (any, error) {
	m, err := useLease(c, sdk.OpRevokeLease)
	return map[string]any{"lease": c.query.Get("lease"), "zxid": m.Zxid}, err
}

func (l locks) getLease(c *call) (any, error) {
	m, err := useLease(c, sdk.OpGetLease)
	if err != nil {
		return nil, err
	}
	return struct {
		lease
		Renewed int64    `json:"renewed"`
		Nodes   []string `json:"nodes"`
	}{leaseOf(m.Result.Attributes), m.Result.Stat.Mtime, append([]string{}, m.Result.Children...)}, nil
}

// A page has at most so many leases, with so many paths each. It looks at no more than mostLeases.
const (
	mostListedLeases = 1000
	mostLeasedPaths  = 20
	mostLeases       = 5000
)

// listedLease is a lease in a page.
type listedLease struct {
	lease
	Left      int64    `json:"left"` // milliseconds
	NodeCount int      `json:"node_count"`
	Nodes     []string `json:"nodes"`
	Who       []string `json:"who,omitempty"`
}

// leasePage is the answer to one request for leases.
type leasePage struct {
	Leases []listedLease `json:"leases"`
	Hidden int           `json:"hidden"` // leases that the caller may not use
	Next   string        `json:"next,omitempty"`
}

// getLeases answers with the leases that the caller may use, in the order of their ids.
func (l locks) getLeases(c *call) (any, error) {
	limit, err := c.query.number("limit", usualMatches, 1, mostListedLeases)
	if err != nil {
		return nil, err
	}
	after, err := c.query.number("after", math.MinInt64, math.MinInt64, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	ids, err := leaseIDs(c)
	if err != nil {
		return nil, err
	}
	ids = slices.DeleteFunc(ids, func(id int64) bool { return id <= after })
	seer, err := l.sessions.newSeer(c)
	if err != nil {
		return nil, err
	}
	page := leasePage{Leases: []listedLease{}}
	for i, id := range ids {
		if len(page.Leases) == int(limit) || i == mostLeases {
			page.Next = leaseID(ids[i-1])
			break
		}
		m, err := c.do(sdk.Op{Kind: sdk.OpGetLease, Lease: id})
		switch {
		case m.Code == sdk.CodeNoAuth:
			page.Hidden++
		case isHiddenOrGone(m.Code):
		case err != nil:
			return nil, err
		default:
			found, paths := leaseOf(m.Result.Attributes), seer.view.filter(m.Result.Children)
			left := min(max(m.Result.Stat.Mtime+found.TTL-time.Now().UnixMilli(), 0), found.TTL)
			first := slices.Clone(paths[:min(len(paths), mostLeasedPaths)])
			page.Leases = append(page.Leases, listedLease{found, left, len(paths), first, seer.usersOfLease(id, first...)})
		}
	}
	return page, nil
}

// leaseIDs returns the ids of all leases, in ascending order.
func leaseIDs(c *call) (ids []int64, err error) {
	all, err := c.do(sdk.Op{Kind: sdk.OpGetChildren, Path: sdk.LeasesRoot})
	if all.Code == sdk.CodeNoNode {
		return nil, nil
	}
	for _, name := range all.Result.Children {
		id, _ := strconv.ParseInt(name, 10, 64) // only the server names these nodes
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids, err
}
