package plugins

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// creator stands in an ACL for the identity of the session.
var creator = sdk.Identity{Scheme: "auth"}

// ownSession creates /grove/frontends/NAME when an operation first needs that node. It does not create the node earlier,
// because a frontend may create it with data, an ACL or a mode of its choice.
type ownSession struct {
	*limitedSession
	host  sdk.Host
	login sdk.Login // of the session that creates the nodes
	name  string
	ready bool // the root exists, or the frontend creates it; only Submit uses the field
}

// Submit implements sdk.Session.
func (s *ownSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	if s.check(op) == sdk.OK {
		if err := s.prepare(ctx, op); err != nil {
			return err
		}
		op = new(withCreator(*op))
	}
	return s.limitedSession.Submit(ctx, cookie, op)
}

// prepare creates the nodes that a granted operation needs.
func (s *ownSession) prepare(ctx context.Context, op *sdk.Op) (err error) {
	for i := range op.Ops {
		if err := s.prepare(ctx, &op.Ops[i]); err != nil {
			return err
		}
	}
	root := sdk.FrontendsRoot + "/" + s.name
	creates := op.Kind != sdk.OpSetACL && slices.Contains(kindsWithACL, op.Kind)
	switch {
	case op.Path == root && (op.Kind == sdk.OpDelete || op.Kind == sdk.OpDeleteTree):
		s.ready = false
	case s.ready:
	case creates && op.Path == sdk.FrontendsRoot:
		s.ready = true
	case creates && op.Path == root:
		err = s.create(ctx, sdk.GroveRoot, sdk.FrontendsRoot)
		s.ready = err == nil
	case op.Kind == sdk.OpGetACL && op.Path == sdk.FrontendsRoot:
		err = s.create(ctx, sdk.GroveRoot, sdk.FrontendsRoot)
	case sdk.Below(op.Path, root) && (creates || slices.Contains(kindsThatNeedRoot, op.Kind)):
		err = s.create(ctx, sdk.GroveRoot, sdk.FrontendsRoot, root)
		s.ready = err == nil
	}
	return err
}

// kindsThatNeedRoot has OpGetACL because sdk.Nodes reads the parent's ACL before a create.
var kindsThatNeedRoot = []sdk.OpKind{sdk.OpPut, sdk.OpGetACL, sdk.OpGetChildren, sdk.OpGetChildren2, sdk.OpListChildren}

// create creates the missing nodes among paths. It uses another session, so that the frontend gets no extra replies.
func (s *ownSession) create(ctx context.Context, paths ...string) error {
	session := sdk.NewReopeningCaller(s.host, s.login)
	defer session.Close()
	for _, path := range paths {
		op := sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: creator}}}
		switch path {
		case sdk.GroveRoot: // it also has validators and the history, so whoever controls / controls it
			op.ACL = nil
		case sdk.FrontendsRoot:
			op.ACL = append(op.ACL, sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Anyone})
		}
		_, err := session.Do(ctx, sdk.Op{Kind: sdk.OpExists, Path: path})
		if errors.Is(err, sdk.CodeNoNode) {
			_, err = sdk.DoInheriting(ctx, session, op)
		}
		if err != nil && !errors.Is(err, sdk.CodeNodeExists) {
			return fmt.Errorf("create %s: %w", path, err)
		}
	}
	return nil
}

// withCreator replaces frontends in the ACLs of an operation by the creator. No request may name a frontend, but the copy
// of a parent's ACL does.
func withCreator(op sdk.Op) sdk.Op {
	op.ACL, op.Ops = slices.Clone(op.ACL), slices.Clone(op.Ops)
	for i := range op.ACL {
		if op.ACL[i].Scheme == sdk.SchemeFrontend {
			op.ACL[i].Identity = creator
		}
	}
	for i := range op.Ops {
		op.Ops[i] = withCreator(op.Ops[i])
	}
	return op
}
