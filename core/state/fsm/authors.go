package fsm

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// AuthorsRoot has a child for each rule, which says who wrote the rule last. Only Apply writes there.
//
// The child's ACL names the author's identities, because getACL hides password hashes and getData would not. So the
// ACL lets every client read the child. Its data is superAuthor, an accounts.Author as JSON, or empty.
const AuthorsRoot = sdk.ZooKeeperRoot + "/validators"

const superAuthor = "super"

var readableByAll = sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Anyone}

// Author is the client that wrote a rule last.
type Author struct {
	accounts.Author
	Who   []sdk.Identity // for ACLs
	Known bool           // false for a rule from before feature level 3, which keeps the rights of the super identity
}

// Author returns the author of a rule.
func (s *State) Author(rule string) Author {
	data, acl, stat, known := s.Tree.Get(sdk.JoinPath(AuthorsRoot, rule))
	if !known || string(data) == superAuthor {
		return Author{accounts.Author{Operator: true}, []sdk.Identity{sdk.Super}, known}
	}
	a := Author{Who: make([]sdk.Identity, len(acl)), Known: true}
	for i := range acl {
		a.Who[i] = acl[i].Identity
	}
	_ = json.Unmarshal(data, &a.Author) // a client without an account leaves no data
	a.Space, a.Written = s.spaceOfRule(rule), stat.Ctime
	return a
}

// spaceOfRule returns the path of the space to which a rule belongs, or "".
func (s *State) spaceOfRule(rule string) string {
	if space := s.Accounts.SpaceOfSetting(sdk.JoinPath(RulesRoot, rule)); space != nil {
		return space.Path
	}
	return ""
}

// fixAuthors gives the rules from below feature.RuleRights a copy of their authors' rights, when the feature level allows
// that.
func (m *Machine) fixAuthors() {
	if m.Migration.Follows() { // the ensemble gives out the zxids, and has no accounts
		return
	}
	effects := m.editAuthors(m.nextStamp(), func(a *accounts.Author) { a.Fix(m.Accounts) }, m.effects[:0])
	if len(effects) > 0 {
		m.publishNext(effects, nil)
		m.newRules(nil)
	}
}

// editAuthors changes the authors that have an account, and appends the effects. It does nothing below feature level 5.
func (m *Machine) editAuthors(at tree.Stamp, edit func(*accounts.Author), effects []tree.Effect) []tree.Effect {
	if !m.Level.Has(feature.RuleRights) {
		return effects
	}
	for _, rule := range m.Tree.Children(AuthorsRoot) {
		path := sdk.JoinPath(AuthorsRoot, rule)
		old, _, _, _ := m.Tree.Get(path)
		if len(old) == 0 || string(old) == superAuthor {
			continue
		}
		author := m.Author(rule).Author
		edit(&author)
		if data, _ := json.Marshal(author); !bytes.Equal(data, old) { // texts cannot fail
			_, _, effects = m.Tree.Write(at, superuser, &sdk.Op{Kind: sdk.OpSetData, Path: path, Data: data, Version: sdk.AnyVersion}, effects)
		}
	}
	return effects
}

// recordAuthors updates the authors of the rules that a write has changed, and appends the effects of that.
func (m *Machine) recordAuthors(who []sdk.Identity, effects []tree.Effect) []tree.Effect {
	if !m.Level.Has(feature.RuleAuthors) {
		return effects
	}
	for i := range len(effects) {
		if !sdk.Below(effects[i].Path, RulesRoot) || effects[i].Kind == sdk.ACLChanged {
			continue
		}
		if parent, rule := sdk.SplitPath(effects[i].Path); parent == RulesRoot {
			effects = m.recordAuthor(rule, who, effects)
		}
	}
	return effects
}

func (m *Machine) recordAuthor(rule string, who []sdk.Identity, effects []tree.Effect) []tree.Effect {
	logins := slices.DeleteFunc(slices.Clone(tree.WithoutListedMarks(who)), func(id sdk.Identity) bool {
		return id.Scheme == sdk.SchemeCredential || id.Scheme == sdk.SchemeSuper // that of a role is valid only with its credential
	})
	actor := tree.Actor{Identities: append(logins, sdk.Super)} // the limit of a token would hold for it too
	write := func(op sdk.Op) (code sdk.Code) {
		op.Version = sdk.AnyVersion
		_, code, effects = m.Tree.Write(m.stamp(), actor, &op, effects)
		return code
	}
	path := sdk.JoinPath(AuthorsRoot, rule)
	write(sdk.Op{Kind: sdk.OpDelete, Path: path})
	if _, exists := m.Tree.Stat(sdk.JoinPath(RulesRoot, rule)); !exists {
		write(sdk.Op{Kind: sdk.OpDelete, Path: AuthorsRoot}) // it fails while another rule has an author
		return effects
	}
	write(sdk.Op{Kind: sdk.OpCreate, Path: AuthorsRoot, ACL: []sdk.ACL{readableByAll}})
	var data []byte
	if author, ok := m.Accounts.AuthorOf(who); ok {
		if m.Level.Has(feature.RuleRights) {
			author.Space, author.Written = m.spaceOfRule(rule), math.MaxInt64 // its accounts exist, whatever the clock says
			author.Fix(m.Accounts)
		}
		data, _ = json.Marshal(author) // texts cannot fail
	} else if sdk.IsSuper(who) {
		write(sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte(superAuthor), ACL: []sdk.ACL{readableByAll}})
		return effects
	}
	// The tree refuses "auth" for a client without a login, and an address with a zone. The last list is always valid.
	login, addresses := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "auth"}}}, []sdk.ACL(nil)
	for _, identity := range who {
		if identity.Scheme == "ip" {
			addresses = append(addresses, sdk.ACL{Perms: sdk.PermRead, Identity: identity})
		}
	}
	for _, named := range [][]sdk.ACL{slices.Concat(login, addresses), login, addresses, nil} {
		if write(sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, ACL: append([]sdk.ACL{readableByAll}, named...)}) == sdk.OK {
			break
		}
	}
	return effects
}
