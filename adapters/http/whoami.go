package http

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// mostProbed limits the parents of a node, and the children of each of two nodes, at which a password is tried.
const mostProbed = 50

// identity is the answer that tells a caller who it is.
type identity struct {
	Super bool     `json:"super"`
	Who   []string `json:"who"`
	Tried int      `json:"tried,omitempty"` // nodes at which the password was tried
	Opens []string `json:"opens,omitempty"` // those of them that it has opened

	WrongPassword bool `json:"wrong_password,omitempty"` // the server's configuration has another one for the user

	Account *access.Caller `json:"account,omitempty"` // only after a login to an account
}

// whoAmI answers with the identities of the caller. The scheme digest accepts every password, so with the parameter path it
// also lists the nodes near that path which prove the password. One request does this, so that a wrong password counts as
// one failed login.
func (g *logins) whoAmI(c *call) (any, error) {
	m, err := c.do(sdk.Op{Kind: sdk.OpWhoAmI})
	me := identity{Who: names(m.Result.Who), Super: sdk.IsSuper(m.Result.Who), WrongPassword: g.isWrong(&c.proof)}
	if err == nil && credentialIn(m.Result.Who) != "" {
		me.Account = new(access.Caller)
		*me.Account, err = standingOf(c)
	}
	if err != nil || !c.query.Has("path") {
		return me, err
	}
	path := c.query.Get("path")
	if err := validPath(path); err != nil || me.Super || !c.proof.digest {
		return me, err
	}
	for _, near := range nodesNear(c, path) {
		node, err := c.do(sdk.Op{Kind: sdk.OpGetACL, Path: near})
		if err != nil && !isHiddenOrGone(node.Code) {
			return nil, err
		}
		if me.Tried++; err == nil && provesPassword(node.Result.ACL, m.Result.Who) {
			me.Opens = append(me.Opens, near)
		}
	}
	return me, nil
}

// nodesNear returns a path, its parents, and the first children of it and of the root that the caller can list.
func nodesNear(c *call, path string) []string {
	paths := []string{"/"}
	for at := path; at != "/" && at != "" && len(paths) <= mostProbed; at, _ = sdk.SplitPath(at) {
		paths = append(paths, at)
	}
	for _, parent := range []string{"/", path} {
		m, _ := c.do(sdk.Op{Kind: sdk.OpGetChildren, Path: parent}) // after an error there are none to try
		for _, name := range m.Result.Children[:min(len(m.Result.Children), mostProbed)] {
			paths = append(paths, sdk.JoinPath(parent, name))
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// provesPassword reports whether only the caller's password explains that it sees an ACL as it does. Readers and
// administrators see an ACL, and only administrators see its hashes.
func provesPassword(acl []sdk.ACL, who []sdk.Identity) bool {
	var others sdk.Perm // what the caller may have without the password
	seesHash := false
	for _, entry := range acl {
		switch {
		case entry.Scheme == sdk.SchemeDigest:
			seesHash = seesHash || !strings.HasSuffix(entry.ID, ":x")
		case entry.Identity == sdk.Anyone, entry.Scheme == "ip", slices.Contains(who, entry.Identity):
			others |= entry.Perms
		}
	}
	return others&sdk.PermAdmin == 0 && (seesHash || others&sdk.PermRead == 0)
}
