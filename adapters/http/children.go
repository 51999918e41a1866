package http

import (
	"sort"

	"github.com/grove-coordination/grove/sdk"
)

// The number of names in an answer, unless the caller asks for another one, and the most.
const (
	usualPage = 1000
	mostPage  = 10_000
)

// children is one page of the children of a node, in ascending order.
type children struct {
	Path     string   `json:"path"`
	Stat     stat     `json:"stat"`
	Children []string `json:"children"`
	Stats    []*stat  `json:"stats,omitempty"` // of each child; null for one that is private or was deleted meanwhile
	Next     string   `json:"next,omitempty"`  // what the next request has as after; "" after the last page
}

// getChildren answers with a page of names. The next page begins after the last name of this one. So a child that exists
// from the first request to the last is in exactly one page, also when other children are created or deleted.
func (n nodes) getChildren(c *call, path string) (any, error) {
	withStats, err := c.query.flag("stat")
	if err != nil {
		return nil, err
	}
	withData, err := c.query.flag("data")
	if err != nil {
		return nil, err
	}
	if withData {
		return n.getChildNodes(c, path, withStats)
	}
	limit, err := c.query.number("limit", usualPage, 1, mostPage)
	if err != nil {
		return nil, err
	}
	m, err := c.do(sdk.Op{Kind: sdk.OpGetChildren2, Path: path})
	if err != nil {
		return nil, err
	}
	names := m.Result.Children
	if after := c.query.Get("after"); after != "" {
		names = names[sort.Search(len(names), func(i int) bool { return names[i] > after }):]
	}
	page := children{Path: path, Stat: statOf(&m.Result.Stat), Children: append([]string{}, names[:min(len(names), int(limit))]...)}
	if len(page.Children) < len(names) {
		page.Next = page.Children[len(page.Children)-1]
	}
	if withStats {
		page.Stats, err = statsOf(c, path, page.Children)
	}
	return page, err
}

// child is a node in a page, with its data and Stat, or with the error NoAuth.
type child struct {
	Path string `json:"path"`
	shown
	Stat  *stat  `json:"stat,omitempty"`
	Error string `json:"error,omitempty"`
}

// getChildNodes answers with a page of children and their data, all as they were at one zxid.
func (n nodes) getChildNodes(c *call, path string, withStats bool) (any, error) {
	limit, err := c.query.number("limit", sdk.MaxPage, 1, sdk.MaxPage)
	if err != nil {
		return nil, err
	}
	m, err := c.do(sdk.Op{Kind: sdk.OpListChildren, Path: path, After: c.query.Get("after"), Limit: int32(limit)})
	if err != nil {
		return nil, err
	}
	page := struct {
		children
		Zxid  int64   `json:"zxid"`
		Nodes []child `json:"nodes"`
	}{children{Path: path, Stat: statOf(&m.Result.Stat), Children: []string{}}, m.Zxid, []child{}}
	for i := range m.Result.Multi {
		r := &m.Result.Multi[i]
		node := child{Path: r.Path, Error: outcomes[r.Code].name}
		if r.Code == sdk.OK {
			node.shown, node.Stat = show(r.Data, false), new(statOf(&r.Stat))
		}
		_, name := sdk.SplitPath(r.Path)
		page.Children, page.Nodes = append(page.Children, name), append(page.Nodes, node)
		if withStats {
			page.Stats = append(page.Stats, node.Stat)
		}
		if m.Result.Count > 0 {
			page.Next = name
		}
	}
	return page, nil
}

// statsOf returns the Stats of children, and nil for those that the caller cannot read.
func statsOf(c *call, parent string, names []string) ([]*stat, error) {
	stats := make([]*stat, len(names))
	err := c.as(func(s *caller) error {
		for i, name := range names {
			m, err := s.do(c.ctx, &sdk.Op{Kind: sdk.OpExists, Path: sdk.JoinPath(parent, name)})
			switch {
			case err != nil:
				return err
			case m.Code == sdk.OK:
				stats[i] = new(statOf(&m.Result.Stat))
			case m.Code != sdk.CodeNoNode && m.Code != sdk.CodeNoAuth:
				return answered(m.Code, sdk.JoinPath(parent, name))
			}
		}
		return nil
	})
	return stats, err
}
