package accounts

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var permNames = map[sdk.Perm]string{
	sdk.PermRead: "read", sdk.PermWrite: "write", sdk.PermCreate: "create", sdk.PermDelete: "delete", sdk.PermAdmin: "admin",
}

// opThatNeeds has an operation for each permission.
var opThatNeeds = map[sdk.Perm]sdk.OpKind{
	sdk.PermRead: sdk.OpGetData, sdk.PermWrite: sdk.OpSetData, sdk.PermCreate: sdk.OpCreate, sdk.PermDelete: sdk.OpDelete, sdk.PermAdmin: sdk.OpSetACL,
}

// Decide says whether a client has one permission at a path, and why. The answer is that of the tree's own check. For a
// missing node it asks the nearest ancestor, whose ACL a new node inherits.
func (t *Table) Decide(nodes *tree.Tree, who []sdk.Identity, perm sdk.Perm, path string) access.Decision {
	at, acl := decidingACL(nodes, perm, path)
	allowed := tree.Allows(t, acl, who, path, perm)
	if !allowed && tree.SpaceAllows(nodes, t, who, path, perm) {
		because := t.decidingRole(who, perm, path) + ", and the space owns its root, whatever the ACL of " + at + " says"
		return access.Decision{Allowed: true, Because: because}
	}
	return access.Decision{Allowed: allowed, Because: t.because(who, perm, path, at, acl)}
}

// because names the entries that decide about a permission at a path. The node at has the ACL that counts.
func (t *Table) because(who []sdk.Identity, perm sdk.Perm, path, at string, acl []sdk.ACL) string {
	most, least := t.Rights(who, path)
	name := permNames[perm]
	if most&perm == 0 {
		return t.whyNoRole(who, perm, path)
	}
	if sdk.IsSuper(who) && !slices.Contains(who, superByRole) {
		return "auth.super makes the user a superuser"
	}
	role := t.decidingRole(who, perm, path)
	if least&perm != 0 || sdk.IsSuper(who) {
		return cmp.Or(role, "a role grants "+name+" on "+path) + ", whatever the ACL says"
	}
	if role != "" {
		role += ", "
	}
	for _, entry := range acl {
		if entry.Identity == tree.KeyClients && entry.Perms&perm != 0 && t.ChoosesKeyClients(path) {
			return fmt.Sprintf("%sthe ACL of %s leaves that to the roles", joined(role, "and "), at)
		}
		if tree.Permits([]sdk.ACL{entry}, who, perm) {
			id := entry.Masked()
			return fmt.Sprintf("%sthe ACL of %s has %s:%s:%v", joined(role, "and "), at, id.Scheme, id.ID, access.Perms(entry.Perms))
		}
	}
	if tree.PermitsListed(acl, who, path, perm) {
		return "the certificate is listed as a client of etcd's keys"
	}
	return fmt.Sprintf("%sthe ACL of %s does not grant %s to the user", joined(role, "but "), at, name)
}

// joined returns the start of a sentence with its conjunction, or "" if there is no start.
func joined(start, conjunction string) string {
	if start == "" {
		return ""
	}
	return start + conjunction
}

// decidingACL returns the node whose ACL decides about a permission at a path.
func decidingACL(nodes *tree.Tree, perm sdk.Perm, path string) (at string, acl []sdk.ACL) {
	at = path
	if (perm == sdk.PermCreate || perm == sdk.PermDelete) && path != "/" {
		at, _ = sdk.SplitPath(path)
	}
	at = tree.NearestNode(nodes, at)
	_, acl, _, _ = nodes.Get(at)
	return at, acl
}

// decidingRole describes the role that gives a permission at a path, or returns "" if no role is needed there.
func (t *Table) decidingRole(who []sdk.Identity, perm sdk.Perm, path string) (found string) {
	for _, name := range t.Caller(who).Roles {
		if name == access.AdminRole {
			return "the role admin grants everything"
		}
		if role := t.roles[name]; role != nil && t.SpaceOf(path) != nil && (found == "" || isOwnerRole(name)) {
			if i := slices.IndexFunc(role.Grants, func(g access.Grant) bool { return sdk.Below(path, g.Path) && sdk.Perm(g.Perms)&perm != 0 }); i >= 0 {
				found = fmt.Sprintf("the role %s grants %v on %s", name, role.Grants[i].Perms, role.Grants[i].Path)
			}
		}
		if IsOfKeys(name) && found == "" {
			found = t.decidingRange(name, perm, path)
		}
	}
	return found
}

// whyNoRole says why Rights lacks a permission.
func (t *Table) whyNoRole(who []sdk.Identity, perm sdk.Perm, path string) string {
	caller, name := t.Caller(who), permNames[perm]
	switch {
	case !t.Valid(who):
		return sdk.ErrRevoked.Error()
	case caller.Token != nil && caller.Token.Limit != nil && grantedBy(caller.Token.Limit.Grants, path)&perm == 0:
		return fmt.Sprintf("the token %s does not allow %s on %s", caller.Token.ID, name, path)
	case t.whyNotOwnNode(who, path) != "":
		return t.whyNotOwnNode(who, path)
	case len(caller.Accounts) == 0:
		return fmt.Sprintf("%s on %s needs a role, and the user has not logged in to an account", name, path)
	}
	return fmt.Sprintf("no role of %s grants %s on %s", caller.Accounts[0], name, path)
}

// maxExplainedPath limits the bytes of a path for which a refusal gets a reason.
const maxExplainedPath = 4 << 10

// Explain returns which right was missing for a request that the tree has just refused, or nil. A cluster without
// accounts explains nothing, like ZooKeeper.
func (t *Table) Explain(nodes *tree.Tree, who []sdk.Identity, op *sdk.Op, reply *sdk.Result, code sdk.Code) *sdk.Refusal {
	if t.Changes == 0 {
		return nil
	}
	index := 0
	if op.Kind == sdk.OpMulti && code == sdk.OK {
		if index = slices.IndexFunc(reply.Multi, func(r sdk.OpResult) bool { return r.Code != sdk.OK }); index < 0 {
			return nil
		}
		op, code = &op.Ops[index], reply.Multi[index].Code
	}
	if code != sdk.CodeNoAuth || len(op.Path) > maxExplainedPath {
		return nil
	}
	path, perm := tree.TargetOf(op), op.Kind.Info().Perm
	if _, exists := nodes.Stat(path); op.Kind == sdk.OpPut && !exists {
		if most, _ := t.Rights(who, path); most != 0 { // otherwise the reason would tell whether the node exists
			perm = sdk.PermCreate
		}
	}
	refusal := &sdk.Refusal{Op: index, Path: string([]byte(op.Path)), Code: code}
	switch {
	case !t.Valid(who):
		refusal.Reason = sdk.ErrRevoked.Error()
	case perm == 0 || sdk.ValidatePath(path) != nil:
		return nil
	default:
		decision := t.Decide(nodes, who, perm&-perm, path)
		if refusal.Reason = decision.Because; decision.Allowed { // another node has refused, such as one below
			return nil
		}
	}
	if most, _ := t.Rights(who, path); op.Kind.Info().Reads {
		refusal.NoRole = most&perm == 0
	}
	return refusal
}
