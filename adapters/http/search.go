package http

import (
	"bytes"
	"cmp"
	"errors"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access/granted"
)

// One request of a search ends after so many nodes or bytes, or after as many matches as the caller wants.
const (
	searchNodes  = 5000
	searchBytes  = 16 << 20
	usualMatches = 100
	excerptReach = 60 // bytes on each side of a match
)

// match is a node that a search has found.
type match struct {
	Path    string `json:"path"`
	Excerpt string `json:"excerpt,omitempty"` // of the data around the match, in its own case if that keeps its length

	Ephemeral bool `json:"ephemeral,omitempty"` // it belongs to a session, or to one of the leases in searcher.leased
}

// found is the answer to one request of a search.
type found struct {
	Matches []match `json:"matches"`
	Visited int     `json:"visited"`
	Private int     `json:"private"` // visited nodes whose data and children the caller may not read
	Zxid    int64   `json:"zxid"`    // at which the request began to read
	Next    string  `json:"next,omitempty"`
}

// searcher walks a subtree depth first, siblings in the order of their names. Below a private node it goes on to the
// grants of the caller.
type searcher struct {
	found
	call        *call
	grants      granted.Paths
	name, data  string // in lower case
	limit, size int
	leased      map[string]bool // with the parameter leases: the nodes of those that the caller may use
}

// errPageFull ends the walk of a searcher.
var errPageFull = errors.New("the page is full")

// search answers with the nodes from a path down whose paths and data contain some texts, in any case of letters.
func (n nodes) search(c *call, root string) (any, error) {
	limit, err := c.query.number("limit", usualMatches, 1, searchNodes)
	if err != nil {
		return nil, err
	}
	after := c.query.Get("after")
	if after != "" && (sdk.ValidatePath(after) != nil || root != "/" && after != root && !strings.HasPrefix(after, root+"/")) {
		return nil, bad("after: %q is not a path from %s down", after, root)
	}
	if err := c.syncOnce(); err != nil {
		return nil, err
	}
	grants, err := grantsOf(c)
	if err != nil {
		return nil, err
	}
	top, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: root})
	if err != nil && (top.Code != sdk.CodeNoAuth || len(grants.Below(root)) == 0) {
		return nil, err
	}
	s := &searcher{call: c, name: strings.ToLower(c.query.Get("name")), data: strings.ToLower(c.query.Get("data")), limit: int(limit)}
	s.Matches, s.Zxid, s.grants = []match{}, top.Zxid, grants
	err = s.readLeases()
	if err != nil {
		return nil, err
	}
	if after == "" {
		after, err = root, s.visit(&sdk.OpResult{Path: root, Code: top.Code, Data: top.Result.Data, Stat: top.Result.Stat})
	}
	if err == nil {
		err = s.resume(root, after)
	}
	if errors.Is(err, errPageFull) {
		err = nil
	}
	return s.found, err
}

// readLeases fills leased if the request asks for that.
func (s *searcher) readLeases() error {
	if wanted, err := s.call.query.flag("leases"); !wanted {
		return err
	}
	paths, _, err := leasedNodes(s.call)
	s.leased = make(map[string]bool, len(paths))
	for _, path := range paths {
		s.leased[path] = true
	}
	return err
}

// resume visits what follows a node: all below it, then the later children of each of its parents up to the root.
func (s *searcher) resume(root, node string) error {
	err := s.walk(node, "")
	for err == nil && node != root {
		parent, name := sdk.SplitPath(node)
		node = cmp.Or(parent, "/")
		err = s.walk(node, name)
	}
	return err
}

// walk visits the children of a node that come after a name, and all below them.
func (s *searcher) walk(parent, after string) error {
	for {
		m, err := s.call.do(sdk.Op{Kind: sdk.OpListChildren, Path: parent, After: after})
		switch {
		case m.Code == sdk.CodeNoNode:
			return nil
		case m.Code == sdk.CodeNoAuth:
			return s.walkToGrants(parent, after)
		case err != nil:
			return err
		}
		page := m.Result.Multi
		for i := range page {
			s.size += len(page[i].Path) + len(page[i].Data)
		}
		for i := range page {
			err := s.visitTree(&page[i])
			if err != nil {
				return err
			}
			_, after = sdk.SplitPath(page[i].Path)
		}
		if m.Result.Count == 0 {
			return nil
		}
	}
}

// walkToGrants is walk for a private node. It visits only the children that lead to the caller's grants.
func (s *searcher) walkToGrants(parent, after string) error {
	for _, name := range s.grants.Children(parent) {
		if name <= after {
			continue
		}
		path := sdk.JoinPath(parent, name)
		m, err := s.call.do(sdk.Op{Kind: sdk.OpGetData, Path: path})
		if m.Code == sdk.CodeNoNode {
			continue
		}
		if err == nil || m.Code == sdk.CodeNoAuth {
			s.size += len(path) + len(m.Result.Data)
			err = s.visitTree(&sdk.OpResult{Path: path, Code: m.Code, Data: m.Result.Data, Stat: m.Result.Stat})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// visitTree visits a node and all below it.
func (s *searcher) visitTree(node *sdk.OpResult) error {
	err := s.visit(node)
	switch {
	case err != nil:
		return err
	case node.Code != sdk.OK:
		return s.walkToGrants(node.Path, "")
	case node.Stat.NumChildren > 0:
		return s.walk(node.Path, "")
	}
	return nil
}

// visit compares one node. It returns errPageFull if this is the last node of the answer.
func (s *searcher) visit(node *sdk.OpResult) error {
	if s.Visited++; node.Code != sdk.OK {
		s.Private++
	}
	if strings.Contains(strings.ToLower(node.Path), s.name) {
		if excerpt, has := excerptOf(node.Data, s.data); has {
			s.Matches = append(s.Matches, match{node.Path, excerpt, node.Stat.EphemeralOwner != 0 || s.leased[node.Path]})
		}
	}
	if len(s.Matches) < s.limit && s.Visited < searchNodes && s.size < searchBytes {
		return nil
	}
	s.Next = node.Path
	return errPageFull
}

// excerptOf reports whether data contains a text in lower case, and returns the data around it.
func excerptOf(data []byte, wanted string) (excerpt string, has bool) {
	if wanted == "" {
		return "", true
	}
	lower := bytes.ToLower(data)
	at := bytes.Index(lower, []byte(wanted))
	if at < 0 {
		return "", false
	}
	if len(lower) != len(data) { // the offset is only right for the copy
		data = lower
	}
	return strings.ToValidUTF8(string(data[max(at-excerptReach, 0):min(at+len(wanted)+excerptReach, len(data))]), ""), true
}
