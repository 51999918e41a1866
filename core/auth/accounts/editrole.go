package accounts

import (
	"cmp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// putRole adds or changes a role.
func (e *edit) putRole(r *access.Request) *access.Error {
	if IsOfKeys(r.Name) {
		return invalid("a role with a slash in its name grants keys, and etcd's clients add and change it: see 'etcdctl role'")
	}
	adds, old := r.Do == access.AddRole, e.roles[r.Name]
	if err := cmp.Or(checkEditable(r.Name), checkPresence(adds, old != nil, "role", r.Name)); err != nil {
		return err
	}
	if adds {
		if err := e.checkNewRole(r.Name); err != nil {
			return err
		}
		old = &access.Role{}
	}
	grants, err := mergedGrants(old.Grants, r.Grants)
	if err = cmp.Or(err, checkRights(r.Rights), checkRights(r.RemoveRights), e.checkReach(r)); err != nil {
		return err
	}
	if space := spaceOfRole(r.Name); space != "" {
		count := len(grants) - len(old.Grants)
		for _, name := range e.rolesOfSpace(space) {
			count += len(e.roles[name].Grants)
		}
		if count > access.MaxSpaceGrants {
			return invalid("the roles of a space can have %d grants together", access.MaxSpaceGrants)
		}
	}
	role := &access.Role{Name: r.Name, Grants: grants, Rights: merged(old.Rights, r.Rights, r.RemoveRights)}
	e.roles[role.Name], e.Reply.Roles = role, []access.Role{*role}
	if adds {
		e.warnOfProviders(role.Name)
	}
	return nil
}

func checkEditable(role string) *access.Error {
	if role == access.AdminRole || isOwnerRole(role) {
		return invalid("the role %.200s is built in, and cannot be added, changed or removed", role)
	}
	return nil
}

func (e *edit) checkNewRole(name string) *access.Error {
	space, own := spaceOfRole(name), name
	if space != "" {
		if own = name[len(space)+1:]; e.spaces.byName[space] == nil {
			return failed(sdk.CodeNoNode, "a role with a dot belongs to a space, and there is no space %.200q", space)
		}
		if len(e.rolesOfSpace(space)) >= access.MaxSpaceRoles {
			return invalid("the space %s has %d roles, which is the limit", space, access.MaxSpaceRoles)
		}
	}
	if len(e.roles) >= access.MaxRoles {
		return invalid("the cluster has %d roles, which is the limit", access.MaxRoles)
	}
	return checkWord("role", own)
}

// checkWord checks the name of a role or a space.
func checkWord(kind, name string) *access.Error {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	if name == "" || len(name) > access.MaxRoleName || strings.Trim(name, allowed) != "" {
		return invalid("the name of a %s has 1 to %d of the characters a-z, A-Z, 0-9, - and _", kind, access.MaxRoleName)
	}
	return nil
}

func (t *Table) rolesOfSpace(space string) (names []string) {
	for name := range t.roles {
		if spaceOfRole(name) == space {
			names = append(names, name)
		}
	}
	return names
}

// checkReach refuses what a role cannot give: anything outside its space, and grants where only ACLs decide.
func (e *edit) checkReach(r *access.Request) *access.Error {
	space := e.spaces.byName[spaceOfRole(r.Name)]
	if space != nil && len(r.Rights) > 0 {
		return invalid("a role of a space cannot have the rights of operators")
	}
	for _, g := range r.Grants {
		switch {
		case g.Perms == 0:
		case space != nil && !sdk.Below(g.Path, space.Path):
			return invalid("%.300s is outside %s, to which the role belongs", g.Path, space.Path)
		case e.SpaceOf(g.Path) == nil && e.spaceBelow(g.Path) == nil:
			return invalid("only ACLs decide at %.300s, because it has no space: make one with 'grove space add'", g.Path)
		}
	}
	return nil
}

// mergedGrants returns a sorted list in which each change replaces or removes the grant on its path.
func mergedGrants(old, changes []access.Grant) ([]access.Grant, *access.Error) {
	tooMany := invalid("a role or a token can have %d grants, with %d bytes of paths", access.MaxGrants, access.MaxGrantBytes)
	if len(changes) > 2*access.MaxGrants {
		return nil, tooMany
	}
	grants := slices.Clone(old)
	for _, g := range changes {
		at, found := slices.BinarySearchFunc(grants, g.Path, func(other access.Grant, path string) int { return strings.Compare(other.Path, path) })
		switch err := sdk.ValidatePath(g.Path); {
		case len(g.Path) > access.MaxGrantBytes:
			return nil, tooMany
		case err != nil:
			return nil, invalid("%v", err)
		case strings.HasSuffix(g.Path, "*"):
			return nil, invalid("%.300s is a pattern: a grant names a node, and includes all below it", g.Path)
		case g.Perms == 0 && !found:
			return nil, failed(sdk.CodeNoNode, "there is no grant on %.300s", g.Path)
		case g.Perms == 0:
			grants = slices.Delete(grants, at, at+1)
		case found:
			grants[at] = g
		default:
			grants = slices.Insert(grants, at, g)
		}
	}
	bytes := 0
	for _, g := range grants {
		bytes += len(g.Path)
	}
	if len(grants) > access.MaxGrants || bytes > access.MaxGrantBytes {
		return nil, tooMany
	}
	return grants, nil
}

func checkRights(rights []access.Right) *access.Error {
	for _, right := range rights {
		if !slices.Contains(access.AllRights(), right) {
			return invalid("%.40q is no right: the rights are %s", right, rightNames)
		}
	}
	return nil
}

const rightNames = "backup, members, rules and sessions"

func (e *edit) removeRole(name string) *access.Error {
	if err := cmp.Or(checkEditable(name), checkPresence(false, e.roles[name] != nil, "role", name)); err != nil {
		return err
	}
	e.dropRole(name)
	return nil
}
