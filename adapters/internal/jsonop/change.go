package jsonop

import (
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Change is the body of a request that creates or changes a node, and one operation of a multi.
type Change struct {
	Op   string `json:"op"` // only in a multi
	Path string `json:"path"`
	Content
	Mode    string  `json:"mode"`    // create, put; see modes
	TTL     *int64  `json:"ttl"`     // create with a time to live: milliseconds
	ACL     []Entry `json:"acl"`     // create, put
	Version *int32  `json:"version"` // set, delete, check: of the data; none or -1: any
	Create  bool    `json:"create"`  // set: it is a put
	Lease   *string `json:"lease"`   // put
	condition

	Recursive bool `json:"recursive"` // delete: it is a delete_tree
}

// modes are the kinds of nodes that a request can create. An ephemeral node would belong to a session that
// others use too.
var modes = map[string]sdk.CreateMode{
	"": sdk.ModePersistent, "persistent": sdk.ModePersistent, "sequential": sdk.ModePersistentSequential,
	"container": sdk.ModeContainer, "ttl": sdk.ModeTTL, "ttl_sequential": sdk.ModeTTLSequential,
}

// kinds are the operations of a transaction by name.
var kinds = map[string]sdk.OpKind{
	"create": sdk.OpCreate2, "set": sdk.OpSetData, "delete": sdk.OpDelete, "check": sdk.OpCheck,
	"put": sdk.OpPut, "delete_tree": sdk.OpDeleteTree,
}

// Kind returns the kind of operation that the key op names.
func (ch *Change) Kind() (sdk.OpKind, error) {
	kind, known := kinds[ch.Op]
	if !known {
		return 0, invalid("op: %q is none of create, set, delete, check, put, delete_tree", ch.Op)
	}
	return kind, nil
}

// As returns the change as an operation of a kind. Keys that do not belong to the kind are an error.
func (ch *Change) As(kind sdk.OpKind) (op sdk.Op, err error) {
	if ch.Create && kind == sdk.OpSetData {
		kind = sdk.OpPut
	}
	if ch.Recursive && kind == sdk.OpDelete {
		kind = sdk.OpDeleteTree
	}
	op = sdk.Op{Kind: kind, Path: ch.Path, Version: sdk.AnyVersion}
	if ch.Version != nil {
		op.Version = *ch.Version
	}
	if op.Data, err = ch.Bytes(); err != nil {
		return op, err
	}
	if err := ch.apply(&op, ch.Version != nil); err != nil {
		return op, err
	}
	creates := kind == sdk.OpCreate2 || kind == sdk.OpPut
	switch {
	case ch.Recursive && kind != sdk.OpDeleteTree:
		return op, invalidAt(ch.Path, "recursive is for delete")
	case kind != sdk.OpPut && (ch.Create || ch.Lease != nil):
		return op, invalidAt(ch.Path, "create is for a node that is set, and lease for one that is put or set with create")
	case (kind == sdk.OpPut || kind == sdk.OpDeleteTree) && ch.Version != nil:
		return op, invalidAt(ch.Path, "a version cannot be used with create, put or the delete of a subtree; use a check in a multi")
	case !creates && (ch.Mode != "" || ch.TTL != nil || ch.ACL != nil):
		return op, invalidAt(ch.Path, "mode, ttl and acl are for a node that is created")
	case creates && ch.Version != nil:
		return op, invalidAt(ch.Path, "a node that is created has no version yet")
	case !creates && kind != sdk.OpSetData && op.Data != nil:
		return op, invalidAt(ch.Path, "data is for a node that is created or set")
	case !creates:
		return op, validPath(ch.Path)
	case ch.ACL != nil && len(ch.ACL) == 0: // without the key, new nodes get the ACL of their parent
		return op, &Error{sdk.CodeInvalidACL, ch.Path, sdk.CodeInvalidACL.Error()}
	}
	if op.ACL, err = ParseACL(ch.ACL); err != nil {
		return op, err
	}
	if kind == sdk.OpPut {
		return op, putting(&op, ch)
	}
	return op, creation(&op, ch)
}

// creation adds what only a create has.
func creation(op *sdk.Op, ch *Change) error {
	mode, known := modes[ch.Mode]
	switch {
	case strings.HasPrefix(ch.Mode, "ephemeral"):
		return invalid("mode: an ephemeral node ends with the session of its client, and a request has none of its own: " +
			"attach the node to a lease, use ttl and write the node again before it ends, or use a ZooKeeper client")
	case !known:
		return invalid("mode: %q is none of persistent, sequential, container, ttl, ttl_sequential", ch.Mode)
	}
	switch op.Mode = mode; {
	case mode.TTL() && ch.TTL == nil:
		return invalid("ttl is missing: the time to live in milliseconds")
	case mode.TTL():
		op.Kind, op.TTL = sdk.OpCreateTTL, *ch.TTL
	case ch.TTL != nil:
		return invalid("ttl is for the modes ttl and ttl_sequential")
	case mode == sdk.ModeContainer:
		op.Kind = sdk.OpCreateContainer
	}
	return validNewPath(op)
}

// putting adds what only a put has.
func putting(op *sdk.Op, ch *Change) (err error) {
	mode, known := modes[ch.Mode]
	if !known || mode != sdk.ModePersistent && mode != sdk.ModePersistentSequential || ch.TTL != nil {
		return invalidAt(ch.Path, "a put has the mode persistent or sequential, and no ttl; a lease can end the node")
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

func validPath(path string) error {
	if err := sdk.ValidatePath(path); err != nil {
		return invalid("%v", err)
	}
	return nil
}
