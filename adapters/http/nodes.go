package http

import (
	"cmp"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

// nodes reads and writes nodes.
type nodes struct{}

func (n nodes) routes() []route {
	return []route{
		{"GET /v1/node", "path encoding sync", plain, onPath(n.getNode)},
		{"POST /v1/node", "", plain, withBody(n.createNode)},
		{"PUT /v1/node", "", plain, withBody(n.setNode)},
		{"DELETE /v1/node", "path version recursive", plain, onPath(n.deleteNode)},
		{"GET /v1/data", "path sync", plain, onPath(n.getData)},
		{"PUT /v1/data", "path version lease create", plain, onPath(n.putData)},
		{"GET /v1/children", "path after limit stat data sync", plain, onPath(n.getChildren)},
		{"GET /v1/acl", "path sync", plain, onPath(n.getACL)},
		{"PUT /v1/acl", "", plain, withBody(n.setACL)},
		{"POST /v1/multi", "", plain, withBody(n.multi)},
		{"GET /v1/search", "path name data after limit leases sync", plain, onPath(n.search)},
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
