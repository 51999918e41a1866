package http

import (
	"cmp"
	"strings"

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

// change is the body of a request that creates or changes a node, and one operation of a multi.
type change struct {
	Op   string `json:"op"` // only in a multi
	Path string `json:"path"`
	content
	Mode    string  `json:"mode"`    // create, put; see modes
	TTL     *int64  `json:"ttl"`     // create with a time to live: milliseconds
	ACL     []entry `json:"acl"`     // create, put
	Version *int32  `json:"version"` // set, delete, check: of the data; none or -1: any
	Create  bool    `json:"create"`  // set: it is a put
	Lease   *string `json:"lease"`   // put
	condition
}

// modes are the kinds of nodes that a request can create. An ephemeral node would belong to a session that
// others use too.
var modes = map[string]sdk.CreateMode{
	"": sdk.ModePersistent, "persistent": sdk.ModePersistent, "sequential": sdk.ModePersistentSequential,
	"container": sdk.ModeContainer, "ttl": sdk.ModeTTL, "ttl_sequential": sdk.ModeTTLSequential,
}

// opOf makes an operation of a change. Keys that do not belong to the kind are an error.
func opOf(kind sdk.OpKind, ch *change) (op sdk.Op, err error) {
	if ch.Create && kind == sdk.OpSetData {
		kind = sdk.OpPut
	}
	op = sdk.Op{Kind: kind, Path: ch.Path, Version: sdk.AnyVersion}
	if ch.Version != nil {
		op.Version = *ch.Version
	}
	if op.Data, err = ch.bytes(); err != nil {
		return op, err
	}
	if err := ch.apply(&op, ch.Version != nil); err != nil {
		return op, err
	}
	creates := kind == sdk.OpCreate2 || kind == sdk.OpPut
	switch {
	case kind != sdk.OpPut && (ch.Create || ch.Lease != nil):
		return op, bad("%s: create is for a node that is set, and lease for one that is put or set with create", ch.Path)
	case (kind == sdk.OpPut || kind == sdk.OpDeleteTree) && ch.Version != nil:
		return op, bad("%s: a version cannot be used with create, put or the delete of a subtree; use a check in /v1/multi", ch.Path)
	case !creates && (ch.Mode != "" || ch.TTL != nil || ch.ACL != nil):
		return op, bad("%s: mode, ttl and acl are for a node that is created", ch.Path)
	case creates && ch.Version != nil:
		return op, bad("%s: a node that is created has no version yet", ch.Path)
	case !creates && kind != sdk.OpSetData && op.Data != nil:
		return op, bad("%s: data is for a node that is created or set", ch.Path)
	case !creates:
		return op, validPath(ch.Path)
	case ch.ACL != nil && len(ch.ACL) == 0: // without the key, new nodes get the ACL of their parent
		return op, answered(sdk.CodeInvalidACL, ch.Path)
	}
	if op.ACL, err = aclOf(ch.ACL); err != nil {
		return op, err
	}
	if kind == sdk.OpPut {
		return op, putting(&op, ch)
	}
	return op, creation(&op, ch)
}

// creation adds what only a create has.
func creation(op *sdk.Op, ch *change) error {
	mode, known := modes[ch.Mode]
	switch {
	case strings.HasPrefix(ch.Mode, "ephemeral"):
		return bad("mode: an ephemeral node ends with the session of its client, and a request over HTTP has none of its own: " +
			"attach the node to a lease, use ttl and write the node again before it ends, or use a ZooKeeper client")
	case !known:
		return bad("mode: %q is none of persistent, sequential, container, ttl, ttl_sequential", ch.Mode)
	}
	switch op.Mode = mode; {
	case mode.TTL() && ch.TTL == nil:
		return bad("ttl is missing: the time to live in milliseconds")
	case mode.TTL():
		op.Kind, op.TTL = sdk.OpCreateTTL, *ch.TTL
	case ch.TTL != nil:
		return bad("ttl is for the modes ttl and ttl_sequential")
	case mode == sdk.ModeContainer:
		op.Kind = sdk.OpCreateContainer
	}
	return validNewPath(op)
}

// putting adds what only a put has.
func putting(op *sdk.Op, ch *change) (err error) {
	mode, known := modes[ch.Mode]
	if !known || mode != sdk.ModePersistent && mode != sdk.ModePersistentSequential || ch.TTL != nil {
		return bad("%s: a put has the mode persistent or sequential, and no ttl; a lease can end the node", ch.Path)
	}
	if op.Lease, err = parseAttachment(ch.Lease); err != nil {
		return err
	}
	op.Mode = mode
	return validNewPath(op)
}

// validNewPath checks the path of a node that may be created.
func validNewPath(op *sdk.Op) error {
	if op.Mode.Sequential() {
		return validPath(op.Path + "0") // the name may be the number alone
	}
	return validPath(op.Path)
}

// written is the answer to a write.
type written struct {
	Path string `json:"path"`
	Zxid int64  `json:"zxid"`
	Stat *stat  `json:"stat,omitempty"`
}

// write carries out the change in the body of a request.
func (n nodes) write(c *call, kind sdk.OpKind, ch *change) (*written, error) {
	if ch.Op != "" {
		return nil, bad(`the key "op" is for /v1/multi`)
	}
	op, err := opOf(kind, ch)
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

func (n nodes) createNode(c *call, ch *change) (any, error) {
	done, err := n.write(c, sdk.OpCreate2, ch)
	return created{done}, err
}

func (n nodes) setNode(c *call, ch *change) (any, error) { return n.write(c, sdk.OpSetData, ch) }

func (n nodes) deleteNode(c *call, path string) (any, error) {
	ch, recursive, err := changeInQuery(c.query, path, "recursive")
	if err != nil {
		return nil, err
	}
	if err := versionInBody(c, ch); err != nil {
		return nil, err
	}
	kind := sdk.OpDelete
	if recursive {
		kind = sdk.OpDeleteTree
	}
	op, err := opOf(kind, ch)
	if err != nil {
		return nil, err
	}
	m, err := c.do(op)
	return written{Path: ch.Path, Zxid: m.Zxid}, err
}

// changeInQuery reads the change of a node and a flag from the parameters.
func changeInQuery(q query, path, flag string) (ch *change, on bool, err error) {
	version, err := q.version()
	if err != nil {
		return nil, false, err
	}
	if ch = (&change{Path: path}); version != sdk.AnyVersion {
		ch.Version = &version
	}
	on, err = q.flag(flag)
	return ch, on, err
}
