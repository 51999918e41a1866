package http

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/granted"
)

// mostPermitted limits the users, and the roles, in an answer.
const mostPermitted = 50

// permitted is a user or a role, and what it may do with a node.
type permitted struct {
	Name  string       `json:"name"`
	Perms access.Perms `json:"perms"`
}

// nodePermissions is the answer to the question who can use a node.
type nodePermissions struct {
	Space string       `json:"space,omitempty"`
	Own   access.Perms `json:"own"`
	Users []permitted  `json:"users"` // only for an administrator, or an owner of the space
	Roles []permitted  `json:"roles"` // the most that each allows; only in a space
	More  bool         `json:"more"`  // a list has reached its limit
}

// getPermissions answers with what users can do with a node. The host decides each permission, as it does for /v1/can.
func getPermissions(c *call, path string) (any, error) {
	node, err := c.do(sdk.Op{Kind: sdk.OpGetACL, Path: path})
	if err != nil {
		return nil, err
	}
	me, err := standingOf(c)
	if err != nil {
		return nil, err
	}
	p := &nodePermissions{Users: []permitted{}, Roles: []permitted{}}
	p.Own, err = permissionsOf(c, "", path)
	if err != nil || !me.Admin && len(me.Accounts) == 0 {
		return p, err
	}
	spaces, err := askAllPages(c, access.Request{Do: access.ListSpaces})
	if err != nil {
		return nil, err
	}
	p.Space = spaceAt(spaces.Spaces, path)
	if p.Space != "" {
		err = p.addRoles(c, path)
	}
	if err == nil && (me.Admin || slices.Contains(me.Owns, p.Space)) {
		err = p.addUsers(c, path, node.Result.ACL)
	}
	return p, err
}

// addRoles adds the roles that the caller may see, and that grant something at a path.
func (p *nodePermissions) addRoles(c *call, path string) error {
	reply, err := askAllPages(c, access.Request{Do: access.ListRoles})
	for _, role := range reply.Roles {
		var perms access.Perms
		for _, grant := range role.Grants {
			if sdk.Below(path, grant.Path) {
				perms |= grant.Perms
			}
		}
		root, _, _ := access.SplitKeyName(role.Name)
		key, isKey := root.Key(path)
		for _, keys := range role.Ranges {
			if isKey && keys.Span().Has(key) {
				perms |= keys.Perms
			}
		}
		if perms != 0 {
			p.Roles = append(p.Roles, permitted{role.Name, perms})
		}
	}
	p.Roles, p.More = p.Roles[:min(len(p.Roles), mostPermitted)], len(p.Roles) > mostPermitted
	return err
}

// addUsers adds the accounts that have one of the roles, the users that the ACL names, and a client without a login.
func (p *nodePermissions) addUsers(c *call, path string, acl []sdk.ACL) error {
	users, err := p.holders(c)
	if err != nil {
		return err
	}
	for _, entry := range acl {
		name := entry.Scheme + ":" + entry.ID
		isUser := entry.Scheme == "x509" || entry.Scheme == sdk.SchemeSASL && !slices.Contains(users, entry.ID)
		if isUser && len(users) <= mostPermitted && !slices.Contains(users, name) {
			users = append(users, name)
		}
	}
	if len(users) > mostPermitted {
		users, p.More = users[:mostPermitted], true
	}
	for _, user := range append(users, "world:anyone") {
		perms, err := permissionsOf(c, user, path)
		if err == nil {
			p.Users = append(p.Users, permitted{user, perms})
		} else if explained(err).name != "NoNode" { // a removed account, or a provider's user without a token
			return err
		}
	}
	return nil
}

// holders returns the accounts that have one of the roles. It reads only the first page of the accounts.
func (p *nodePermissions) holders(c *call) (users []string, _ error) {
	if len(p.Roles) == 0 {
		return nil, nil
	}
	reply, err := askAccess(c, access.Request{Do: access.ListAccounts})
	for _, account := range reply.Accounts {
		if slices.ContainsFunc(p.Roles, func(role permitted) bool { return slices.Contains(account.Roles, role.Name) }) {
			users = append(users, account.Name)
		}
	}
	p.More = p.More || reply.Next != ""
	return users, err
}

// permissionsOf asks the host what a user may do with a node; "" is the caller. The permission create stands for a new
// child, and delete for the node itself.
func permissionsOf(c *call, user, path string) (perms access.Perms, _ error) {
	for _, question := range []struct {
		perm            sdk.Perm
		operation, path string
	}{
		{sdk.PermCreate, "create", sdk.JoinPath(path, "new child")}, {sdk.PermDelete, "delete", path},
		{sdk.PermRead, "read", path}, {sdk.PermWrite, "write", path}, {sdk.PermAdmin, "admin", path},
	} {
		reply, err := askAccess(c, access.Request{Do: access.Can, Name: user, Operation: question.operation, Path: question.path})
		if err != nil {
			return 0, err
		}
		if reply.Decision.Allowed {
			perms |= access.Perms(question.perm)
		}
	}
	return perms, nil
}

// view says which subtrees the roles of a caller and the limit of its token let it read. A route needs it for the paths that
// it gets without the caller's session. ACLs may allow less.
type view struct {
	readable map[string]bool // by the root of a subtree; the nearest one decides
	partial  bool            // the caller may not read some subtree
	ranges   []sdk.KeyPerm   // of etcd's keys, which it may use besides
}

// viewOf returns the view of the caller.
func viewOf(c *call) (v view, err error) {
	var rights sdk.Rights
	err = c.as(func(s *caller) (err error) {
		host, who := c.callers.host, s.proved
		rights, err = callAs(c.ctx, host, &c.proof, &who, func(sdk.Rights) error { return nil }, func() (sdk.Rights, error) {
			return host.AwaitRights(c.ctx, who, 0)
		})
		return err
	})
	v.ranges = rights.Keys
	v.readable = make(map[string]bool, len(rights.Subtrees))
	for _, subtree := range rights.Subtrees {
		v.readable[subtree.Path] = subtree.Perms&sdk.PermRead != 0
		v.partial = v.partial || !v.readable[subtree.Path]
	}
	return v, err
}

// hides reports whether the caller must not learn of a path.
func (v view) hides(path string) bool {
	if !v.partial {
		return false
	}
	for ; len(path) > 1; path, _ = sdk.SplitPath(path) {
		if readable, decides := v.readable[path]; decides {
			return !readable
		}
	}
	return !v.readable["/"]
}

// filter returns the paths that the view does not hide.
func (v view) filter(paths []string) []string {
	return slices.DeleteFunc(append([]string{}, paths...), v.hides)
}

// hasRight reports whether the caller has a right of operators, as every superuser does.
func hasRight(c *call, right access.Right) (bool, error) {
	me, err := standingOf(c)
	return slices.Contains(me.Rights, right), err
}

// grantsOf returns the subtrees that the roles of the caller let it read. A private parent does not hide them.
func grantsOf(c *call) (granted.Paths, error) {
	who, err := c.identities()
	if err != nil || credentialIn(who) == "" || sdk.IsSuper(who) {
		return nil, err
	}
	return granted.Read(func(r access.Request) (access.Reply, error) { return askAllPages(c, r) })
}

// askAllPages is askAccess, but returns all pages of a list of roles or spaces.
func askAllPages(c *call, request access.Request) (all access.Reply, _ error) {
	for {
		page, err := askAccess(c, request)
		page.Roles, page.Spaces = append(all.Roles, page.Roles...), append(all.Spaces, page.Spaces...)
		if err != nil || page.Next == "" {
			return page, err
		}
		all, request.After = page, page.Next
	}
}

// spaceAt returns the name of the innermost space that has a path, or "".
func spaceAt(spaces []access.Space, path string) string {
	var inner access.Space
	for _, space := range spaces {
		if sdk.Below(path, space.Path) && len(space.Path) > len(inner.Path) {
			inner = space
		}
	}
	return inner.Name
}
