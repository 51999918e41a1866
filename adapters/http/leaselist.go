package http

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// A page has at most so many leases, with so many paths each. It looks at no more than mostLeases.
const (
	mostListedLeases = 1000
	mostLeasedPaths  = 20
)

// listedLease is a lease in a page.
type listedLease struct {
	lease
	Left      int64    `json:"left"` // milliseconds
	NodeCount int      `json:"node_count"`
	Nodes     []string `json:"nodes"`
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
	ids, err := leasesAfter(c)
	if err != nil {
		return nil, err
	}
	view, err := viewOf(c)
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
			found, paths := leaseOf(m.Result.Attributes), view.filter(m.Result.Children)
			left := min(max(m.Result.Stat.Mtime+found.TTL-time.Now().UnixMilli(), 0), found.TTL)
			page.Leases = append(page.Leases, listedLease{found, left, len(paths), slices.Clone(paths[:min(len(paths), mostLeasedPaths)])})
		}
	}
	return page, nil
}

// leasesAfter returns the ids of the leases after the one in the parameter after, in ascending order.
func leasesAfter(c *call) (ids []int64, err error) {
	after, err := c.query.number("after", math.MinInt64, math.MinInt64, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	c.query.Set("sync", "true") // a member that is behind must not show a lease that has ended
	if err := c.syncOnce(); err != nil {
		return nil, err
	}
	all, err := c.do(sdk.Op{Kind: sdk.OpGetChildren, Path: sdk.LeasesRoot})
	if all.Code == sdk.CodeNoNode {
		return nil, nil
	}
	for _, name := range all.Result.Children {
		if id, _ := strconv.ParseInt(name, 10, 64); id > after { // only the server names these nodes
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, err
}
