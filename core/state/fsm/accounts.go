package fsm

import (
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// applyAccess changes the accounts, roles, tokens or spaces. A change that succeeds takes a zxid, so a client that has seen
// it is not served by a member that lacks it.
func (m *Machine) applyAccess(t *txn.Txn) {
	_ = m.server.Notify(Notice{Kind: AccessBegins, Record: t})
	outcome, before := accounts.Outcome{}, m.Accounts.Version()
	rights := m.Subscriptions.RightsBefore(m.Accounts, t.Access)
	if why := m.Migration.Refusal(); why != nil { // the ensemble gives out the zxids
		outcome.Reply = access.Reply{Code: sdk.CodeNotReadOnly, Error: why.Error()}
	} else {
		at := accounts.Place{Stamp: tree.Stamp{Zxid: m.Zxid + 1, Time: m.Time}, Level: m.Level, Nodes: m.Tree, RulesEndedBy: m.rulesEndedBy}
		if m.Level.Has(feature.SuspendedCredentials) {
			at.Steady = m.Steady
		}
		outcome = m.Accounts.Apply(at, t.Identities, t.Access)
	}
	if m.Accounts.Version() != before {
		at := m.subscriptionPlace() // before the changes of this transaction
		m.Zxid++
		m.Subscriptions.AccountsChanged(rights, &outcome, at)
	}
	if outcome.NewSpace != "" || outcome.RemovedSpace != nil {
		m.changeOwners()
	}
	if outcome.NewSpace != "" {
		m.createSpaceRoot(t.Identities, outcome.NewSpace)
		space := &outcome.Reply.Spaces[0]
		space.Nodes, space.Bytes = tree.Use(m.Tree, space.Path)
		m.warnOfRules(&outcome.Reply)
	}
	if outcome.RemovedSpace != nil {
		m.dropSettings(tree.Actor{Identities: t.Identities}, outcome.RemovedSpace)
	}
	if outcome.NewSpace != "" || outcome.RemovedSpace != nil { // the spaces decide which writes a rule judges
		m.newRules(nil)
	}
	_ = m.server.Notify(Notice{Kind: AccessApplied, Record: t, Access: &outcome})
	if outcome.DropsRoot {
		op := sdk.Op{Kind: sdk.OpDelete, Path: outcome.RemovedSpace.Path, Version: sdk.AnyVersion}
		_, _, effects := m.Tree.Write(m.nextStamp(), superuser, &op, m.effects[:0])
		m.publishNext(effects, &txn.Txn{Kind: txn.Sweep, Op: op})
	}
	for _, account := range outcome.Removed {
		m.endLeasesOf(account)
	}
}

// createSpaceRoot creates the node of a space with the open ACL, unless it exists. New ancestors inherit their ACL.
func (m *Machine) createSpaceRoot(who []sdk.Identity, path string) {
	by, effects := tree.Actor{Identities: slices.Clip(who)}, m.effects[:0]
	if parent, _ := sdk.SplitPath(path); tree.NearestNode(m.Tree, parent) != parent {
		_, _, effects = m.Tree.Write(m.stamp(), by, &sdk.Op{Kind: sdk.OpPut, Path: parent}, effects)
	}
	_, code, effects := m.Tree.Write(m.stamp(), by, &sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}, effects)
	_, acl, _, _ := m.Tree.Get(path)
	if code == sdk.OK && !slices.Equal(acl, sdk.OpenACL()) && m.Level.Has(feature.TeamKeys) { // among keys, it has got its parent's
		open := sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: sdk.OpenACL(), Version: sdk.AnyVersion}
		_, _, effects = m.Tree.Write(m.stamp(), by, &open, effects)
	}
	m.publish(by, effects)
}
