package plugins

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// ownKinds are the operations on nodes that a frontend's own session may send.
var ownKinds = []sdk.OpKind{
	sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL, sdk.OpSetData, sdk.OpDelete, sdk.OpSetACL, sdk.OpCheck,
	sdk.OpExists, sdk.OpGetData, sdk.OpGetACL, sdk.OpGetChildren, sdk.OpGetChildren2, sdk.OpSync,
	sdk.OpGetNode, sdk.OpListChildren, sdk.OpCheckZxid, sdk.OpCheckAbsent, sdk.OpCheckBelow, sdk.OpPut, sdk.OpDeleteTree,
}

// openOwn opens a session for the frontend itself, which has the identity frontend:NAME. The session passes every ACL, so
// that neither a closed parent nor a node of a client can lock the frontend out. It can reach only the frontend's own nodes.
func (l *limited) openOwn(ctx context.Context, login sdk.Login, id sdk.Identity) (sdk.Session, error) {
	login.Identities = append(slices.Clip(login.Identities), sdk.Super)
	session, err := l.Host.Open(ctx, login)
	if err != nil {
		return nil, err
	}
	own := l.limit(session, func(op *sdk.Op) sdk.Code { return granted(op.Who == sdk.Identity{} && ownOp(id.ID, op)) }, nil)
	if id.ID == "nats" { // Grove's adapter creates its nodes, and lets clients read them
		return own, nil
	}
	login = sdk.Login{Identities: []sdk.Identity{id, sdk.Super}, Frontend: l.name}
	return &ownSession{limitedSession: own, host: l.Host, login: login, name: id.ID}, nil
}

// ownOp reports whether a frontend's own session may send an operation. It may use its subtree, and prepare the way to it.
func ownOp(name string, op *sdk.Op) bool {
	switch {
	case op.Kind == sdk.OpPing, op.Kind == sdk.OpCloseSession:
		return true
	case op.Kind == sdk.OpMulti, op.Kind == sdk.OpMultiRead:
		return !slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return !ownOp(name, &part) })
	case !slices.Contains(ownKinds, op.Kind), op.Kind == sdk.OpPut && op.Lease > 0:
		return false
	case op.Path == "/":
		return op.Kind == sdk.OpGetACL
	case op.Path == sdk.GroveRoot:
		return op.Kind == sdk.OpCreate && op.Mode == sdk.ModePersistent
	case op.Path == sdk.FrontendsRoot:
		return slices.Contains([]sdk.OpKind{sdk.OpCreate, sdk.OpDelete, sdk.OpGetACL, sdk.OpSetACL}, op.Kind) && op.Mode == sdk.ModePersistent
	}
	return sdk.Below(written(op), sdk.FrontendsRoot+"/"+name)
}
