package http

import (
	"errors"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/granted"
)

// One request of a search ends after so many nodes or bytes, or after as many matches as the caller wants.
const (
	searchNodes  = 5000
	searchBytes  = 16 << 20
	usualMatches = 100
)

// match is a node that a search has found.
type match struct {
	Path    string `json:"path"`
	Excerpt string `json:"excerpt,omitempty"` // of the data around the match, in its own case if that keeps its length

	Ephemeral bool `json:"ephemeral,omitempty"` // it belongs to a session, or with the parameter leases to a lease
}

// found is the answer to one request of a search.
type found struct {
	Matches []match `json:"matches"`
	Visited int     `json:"visited"`
	Private int     `json:"private"` // visited nodes whose data and children the caller may not read
	Zxid    int64   `json:"zxid"`    // at which the request began to read
	Next    string  `json:"next,omitempty"`
}

// searcher collects the matches of one request.
type searcher struct {
	found
	call        *call
	name, data  string // in lower case
	limit, size int
	leased      map[string]bool // with the parameter leases: the nodes of those that the caller may use
	moreLeases  bool            // leased lacks the nodes of some leases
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
	grants, err := grantsOf(c)
	if err != nil {
		return nil, err
	}
	top, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: root})
	if err != nil && (top.Code != sdk.CodeNoAuth || len(grants.Below(root)) == 0) {
		return nil, err
	}
	s := &searcher{call: c, name: strings.ToLower(c.query.Get("name")), data: strings.ToLower(c.query.Get("data")), limit: int(limit)}
	s.Matches, s.Zxid = []match{}, top.Zxid
	err = s.readLeases()
	if err != nil {
		return nil, err
	}
	err = granted.Walk{Read: s.read, Private: grants.Children, Visit: s.visit}.Run(root, after)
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
	ids, err := leaseIDs(s.call)
	s.leased, s.moreLeases = make(map[string]bool), len(ids) > mostLeases
	for _, id := range ids[:min(len(ids), mostLeases)] {
		m, err := s.call.do(sdk.Op{Kind: sdk.OpGetLease, Lease: id, Version: sdk.AnyVersion})
		if err != nil && !isHiddenOrGone(m.Code) {
			return err
		}
		s.moreLeases = s.moreLeases || m.Code == sdk.CodeNoAuth
		for _, path := range m.Result.Children {
			s.leased[path] = true
		}
	}
	return err
}

// isEphemeral reports whether a node ends with a session or a lease. Only the node itself tells of another user's lease.
func (s *searcher) isEphemeral(node *sdk.OpResult) (bool, error) {
	known := node.Stat.EphemeralOwner != 0 || s.leased[node.Path]
	if known || !s.moreLeases || node.Code != sdk.OK {
		return known, nil
	}
	m, err := s.call.do(sdk.Op{Kind: sdk.OpGetNode, Path: node.Path})
	if isHiddenOrGone(m.Code) {
		return false, nil
	}
	return m.Result.Attributes != nil && m.Result.Attributes.Lease != 0, err
}

// read sends a request of the walk, and counts the bytes of its reply.
func (s *searcher) read(op sdk.Op) (sdk.Result, error) {
	m, err := s.call.do(op)
	if m.Code == sdk.CodeNoNode || m.Code == sdk.CodeNoAuth {
		return m.Result, m.Code
	}
	s.size += len(m.Result.Data)
	for _, child := range m.Result.Multi {
		s.size += len(child.Path) + len(child.Data)
	}
	return m.Result, err
}

// visit compares one node. It returns errPageFull if this is the last node of the answer.
func (s *searcher) visit(node *sdk.OpResult) error {
	if s.Visited++; node.Code != sdk.OK {
		s.Private++
	}
	if excerpt, has := granted.Match(node, s.name, s.data); has {
		ephemeral, err := s.isEphemeral(node)
		if err != nil {
			return err
		}
		s.Matches = append(s.Matches, match{node.Path, excerpt, ephemeral})
	}
	if len(s.Matches) < s.limit && s.Visited < searchNodes && s.size < searchBytes {
		return nil
	}
	s.Next = node.Path
	return errPageFull
}
