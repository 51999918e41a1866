package accounts

import (
	"cmp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// putSpace adds a space with its owner role, or changes its settings.
func (e *edit) putSpace(r *access.Request, forKeys bool) *access.Error {
	adds, old := r.Do == access.AddSpace, e.spaces.byName[r.Name]
	if err := checkPresence(adds, old != nil, "space", r.Name); err != nil {
		return err
	}
	if adds {
		if err := cmp.Or(checkWord("space", r.Name), e.checkNewSpace(r.Path, forKeys), e.checkNameIsFree(r.Name)); err != nil {
			return err
		}
		old = &access.Space{Name: r.Name, Path: r.Path, Weight: 1, ForKeys: forKeys}
	}
	s := *old
	s.Weight, s.MaxNodes, s.MaxBytes = *cmp.Or(r.Weight, &s.Weight), *cmp.Or(r.MaxNodes, &s.MaxNodes), *cmp.Or(r.MaxBytes, &s.MaxBytes)
	switch {
	case r.Path != "" && r.Path != s.Path:
		return invalid("the path of a space cannot be changed")
	case s.Weight < 1 || s.Weight > access.MaxWeight:
		return invalid("the weight of a space is from 1 to %d", access.MaxWeight)
	case s.MaxNodes < 0 || s.MaxBytes < 0:
		return invalid("a quota cannot be negative; 0 is no limit")
	}
	if e.spaces.put(&s); adds {
		owner := &access.Role{Name: access.OwnerRole(s.Name), Grants: []access.Grant{{Path: s.Path, Perms: access.Perms(sdk.PermAll)}}}
		e.roles[owner.Name], e.NewSpace = owner, s.Path
		_, acl, _, exists := e.at.Nodes.Get(s.Path)
		if exists && !slices.Contains(tree.EffectiveACL(e.Table, acl, s.Path), sdk.OpenACL()[0]) {
			e.warn("the ACL of " + s.Path + " is not open, so it may refuse what roles allow")
		}
		if parent, _ := sdk.SplitPath(s.Path); e.SpaceOf(parent) != nil {
			e.warn("etcd's user root, and its roles with ranges in " + s.Path + ", can use these keys too")
		}
		e.warnOfProviders(owner.Name)
	}
	e.Reply.Spaces = []access.Space{withUse(&s, e.at.Nodes)}
	return nil
}

func (e *edit) checkNewSpace(path string, forKeys bool) *access.Error {
	if len(path) > access.MaxSpacePath || strings.Count(path, "/") > sdk.MaxPutParents {
		return invalid("the path of a space can have %d bytes and %d parts", access.MaxSpacePath, sdk.MaxPutParents)
	}
	if err := sdk.ValidatePath(path); err != nil {
		return invalid("%v", err)
	}
	nearest := tree.NearestNode(e.at.Nodes, path)
	switch other := e.spaceInTheWay(path, forKeys); {
	case path == "/" || sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot) || path[len(path)-1] == '*':
		return invalid("a space is a node of its own, such as /team, and not %s", path)
	case other != nil:
		return invalid("spaces cannot nest, and the space %s is at %s", other.Name, other.Path)
	case isEphemeral(e.at.Nodes, nearest):
		return invalid("%s is ephemeral, and cannot have children", nearest)
	case len(e.spaces.byName) >= access.MaxSpaces:
		return invalid("the cluster has %d spaces, which is the limit", access.MaxSpaces)
	}
	return nil
}

// spaceInTheWay returns a space that rules out a new one at a path, or nil. From feature level 5 on, the space of a root's
// keys can have those of teams in it.
func (e *edit) spaceInTheWay(path string, forKeys bool) *access.Space {
	above, below := e.SpaceOf(path), e.spaceBelow(path)
	switch {
	case !e.at.Level.Has(feature.TeamKeys):
		return cmp.Or(above, below)
	case forKeys:
		return above
	case above != nil && !above.ForKeys:
		return above
	}
	return below
}

// spaceInside returns the first space by name that lies in another one, or nil.
func (t *Table) spaceInside(outer *access.Space) *access.Space {
	for _, s := range t.Spaces() {
		if s != outer && sdk.Below(s.Path, outer.Path) {
			return s
		}
	}
	return nil
}

func isEphemeral(nodes *tree.Tree, path string) bool {
	stat, _ := nodes.Stat(path)
	return stat.EphemeralOwner != 0
}

// spaceBelow returns the first space by name that is at or below a path, or nil.
func (t *Table) spaceBelow(path string) (first *access.Space) {
	for _, s := range t.spaces.byName {
		if sdk.Below(s.Path, path) && (first == nil || s.Name < first.Name) {
			first = s
		}
	}
	return first
}

// removeSpace removes a space, its roles and service accounts, and the grants that other roles have in it. Its nodes stay.
// With opensKeys, all who may read its keys afterwards may also read their earlier revisions, as in etcd.
func (e *edit) removeSpace(r *access.Request, opensKeys bool) *access.Error {
	s := e.spaces.byName[r.Name]
	if s == nil {
		return missing("space", r.Name)
	}
	if inner := e.spaceInside(s); inner != nil {
		return invalid("the space %s lies in the space %s: remove it first", inner.Name, s.Name)
	}
	nodes, bytes := e.at.Nodes.Extent(s.Path)
	isEmpty := nodes <= 1 && bytes == 0
	if !isEmpty && !r.Force {
		return failed(sdk.CodeNotEmpty, "%s has nodes or data, which only their ACLs would protect, and the usual ACL is open to every user: "+
			"delete them, or force the removal", s.Path)
	}
	if len(childrenWith(e.at.Nodes, rulesRoot, s.Name+SpaceMark)) > 0 && !r.Force {
		return failed(sdk.CodeNotEmpty, "the space has rules: remove them, or force the removal, which deletes them")
	}
	e.removeServices(s.Name)
	for _, name := range e.rolesOfSpace(s.Name) {
		e.dropRole(name)
	}
	inside := func(g access.Grant) bool { return sdk.Below(g.Path, s.Path) }
	for name, role := range e.roles {
		if slices.ContainsFunc(role.Grants, inside) {
			e.roles[name] = &access.Role{Name: name, Grants: slices.DeleteFunc(slices.Clone(role.Grants), inside), Rights: role.Rights}
		}
	}
	e.disableKeysIn(s.Path)
	former := formerSpace{Path: s.Path, Until: e.at.Zxid}
	var floors []keyFloor
	if !opensKeys {
		floors = floorsOf(&former, e.at.Nodes)
	}
	former.setFloors(floors, e.at.Level.Has(feature.TeamKeys))
	e.spaces.drop(s, former)
	e.RemovedSpace = s
	if e.isLeftOpen(s.Path) {
		hasKeys := tree.IsCounted(e.at.Nodes, s.Path+"/key")
		e.DropsRoot = isEmpty && !hasKeys && e.at.Level.Has(feature.EmptySpaceRoots)
		if !e.DropsRoot {
			e.warn("every user can now read and change " + s.Path + ": delete it, or set its ACL")
		}
	}
	return nil
}

// isLeftOpen reports whether every user can change the root of a space that was just removed.
func (e *edit) isLeftOpen(root string) bool {
	_, acl, _, exists := e.at.Nodes.Get(root)
	return exists && e.SpaceOf(root) == nil && tree.Permits(acl, nil, sdk.PermAll&^sdk.PermRead)
}

// withUse returns a space with the nodes and bytes that it has.
func withUse(s *access.Space, nodes *tree.Tree) access.Space {
	used := *s
	used.Nodes, used.Bytes = tree.Use(nodes, s.Path)
	return used
}
