package http

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sort"
	"strconv"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

// nodes reads and writes nodes.
type nodes struct{}

func (n nodes) routes() []route {
	return []route{
		{"GET /v1/node", "path encoding", plain, onPath(n.getNode)},
		{"POST /v1/node", "", plain, withBody(n.createNode)},
		{"PUT /v1/node", "", plain, withBody(n.setNode)},
		{"DELETE /v1/node", "path version recursive", plain, onPath(n.deleteNode)},
		{"GET /v1/data", "path", plain, onPath(n.getData)},
		{"PUT /v1/data", "path version lease create", plain, onPath(n.putData)},
		{"GET /v1/children", "path after limit stat data", plain, onPath(n.getChildren)},
		{"GET /v1/acl", "path", plain, onPath(n.getACL)},
		{"PUT /v1/acl", "", plain, withBody(n.setACL)},
		{"POST /v1/multi", "", plain, withBody(n.multi)},
		{"GET /v1/search", "path name data after limit leases", plain, onPath(n.search)},
	}
}

// getNode answers with the data and the Stat of a node.
func (n nodes) getNode(c *call, path string) (any, error) {
	encoding := c.query.Get("encoding")
	if c.query.Has("encoding") && encoding != "base64" {
		return nil, bad("encoding: %q is not base64; without this parameter, data that is text is sent as text", encoding)
	}
	m, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err != nil {
		return nil, err
	}
	return struct {
		Path string `json:"path"`
		shown
		Stat stat `json:"stat"`
	}{path, show(m.Result.Data, encoding != ""), statOf(&m.Result.Stat)}, nil
}

// written is the answer to a write.
type written struct {
	Path string `json:"path"`
	Zxid int64  `json:"zxid"`
	Stat *stat  `json:"stat,omitempty"`
}

// write carries out the change in the body of a request.
func (n nodes) write(c *call, kind sdk.OpKind, ch *jsonop.Change) (*written, error) {
	if ch.Op != "" {
		return nil, bad(`the key "op" is for /v1/multi`)
	}
	op, err := ch.As(kind)
	if err != nil {
		return nil, err
	}
	return put(c, op)
}

// put carries out a write that returns a Stat.
func put(c *call, op sdk.Op) (*written, error) {
	m, err := doInheriting(c, op)
	if err != nil {
		return nil, err
	}
	return &written{Path: cmp.Or(m.Result.Path, op.Path), Zxid: m.Zxid, Stat: new(statOf(&m.Result.Stat))}, nil
}

func (n nodes) createNode(c *call, ch *jsonop.Change) (any, error) {
	done, err := n.write(c, sdk.OpCreate2, ch)
	return created{done}, err
}

func (n nodes) setNode(c *call, ch *jsonop.Change) (any, error) { return n.write(c, sdk.OpSetData, ch) }

func (n nodes) deleteNode(c *call, path string) (any, error) {
	ch, recursive, err := changeInQuery(c.query, path, "recursive")
	if err != nil {
		return nil, err
	}
	if err := versionInBody(c, ch); err != nil {
		return nil, err
	}
	ch.Recursive = recursive
	op, err := ch.As(sdk.OpDelete)
	if err != nil {
		return nil, err
	}
	m, err := c.do(op)
	return written{Path: ch.Path, Zxid: m.Zxid}, err
}

// changeInQuery reads the change of a node and a flag from the parameters.
func changeInQuery(q query, path, flag string) (ch *jsonop.Change, on bool, err error) {
	version, err := q.version("version")
	if err != nil {
		return nil, false, err
	}
	ch = &jsonop.Change{Path: path}
	if version != sdk.AnyVersion {
		ch.Version = &version
	}
	on, err = q.flag(flag)
	return ch, on, err
}

// getData answers with the data of a node as it is. The content type keeps browsers from showing it as a page.
func (n nodes) getData(c *call, path string) (any, error) {
	m, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err != nil {
		return nil, err
	}
	header := c.w.Header()
	header.Set("Content-Disposition", "attachment")
	header.Set("Grove-Version", strconv.Itoa(int(m.Result.Stat.Version)))
	return raw{"application/octet-stream", m.Result.Data}, nil
}

// putData writes the body of the request to a node as it is. It takes any content type: a page of another site cannot send
// PUT without asking first, and the server never allows that.
func (n nodes) putData(c *call, path string) (any, error) {
	ch, create, err := changeInQuery(c.query, path, "create")
	if err != nil {
		return nil, err
	}
	if ch.Create = create; c.query.Has("lease") {
		ch.Lease = new(c.query.Get("lease"))
	}
	ch.Base64 = c.body
	op, err := ch.As(sdk.OpSetData)
	if err != nil {
		return nil, err
	}
	return put(c, op)
}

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

func (n nodes) getACL(c *call, path string) (any, error) {
	m, err := c.do(sdk.Op{Kind: sdk.OpGetACL, Path: path})
	if err != nil {
		return nil, err
	}
	return struct {
		Path string         `json:"path"`
		ACL  []jsonop.Entry `json:"acl"`
		Stat stat           `json:"stat"`
	}{path, jsonop.Entries(m.Result.ACL), statOf(&m.Result.Stat)}, nil
}

// permissions is the body of a request that replaces the ACL of a node.
type permissions struct {
	Path    string         `json:"path"`
	ACL     []jsonop.Entry `json:"acl"`
	Version *int32         `json:"version"` // of the ACL, which the Stat calls aversion; none or -1: any
}

func (n nodes) setACL(c *call, p *permissions) (any, error) {
	acl, err := jsonop.ParseACL(p.ACL)
	if err != nil {
		return nil, err
	}
	op := sdk.Op{Kind: sdk.OpSetACL, Path: p.Path, ACL: acl, Version: sdk.AnyVersion}
	if p.Version != nil {
		op.Version = *p.Version
	}
	if err := validPath(p.Path); err != nil {
		return nil, err
	}
	return put(c, op)
}

// heir lets sdk.DoInheriting use the session of a request.
type heir struct {
	call *call
	last sdk.Message // the reply to the last operation, which is the write
}

// Do implements sdk.Doer. It returns the code of a reply as the error, and leaves it to doInheriting to explain that.
func (h *heir) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	err := h.call.as(func(s *caller) (err error) {
		h.last, err = s.ask(ctx, &op)
		return err
	})
	return h.last.Result, err
}

// doInheriting is call.do for a write in which a create without an ACL gets that of its parent.
func doInheriting(c *call, op sdk.Op) (sdk.Message, error) {
	h := &heir{call: c}
	result, err := sdk.DoInheriting(c.ctx, h, op)
	m := sdk.Message{Kind: op.Kind, Zxid: h.last.Zxid, Result: result}
	c.warnings.add(&m)
	if hidden, ok := errors.AsType[*sdk.HiddenACLError](err); ok {
		return m, &failure{http.StatusForbidden, "NoAuth", hidden.Error()}
	}
	if err != nil && !errors.As(err, &m.Code) {
		return m, explained(err)
	}
	if err := c.refused(&m); err != nil {
		return m, err
	}
	return m, answered(m.Code, subject(&op, m.Code))
}
