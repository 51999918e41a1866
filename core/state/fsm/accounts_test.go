package fsm

import (
	"bytes"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func accessRecord(r access.Request) txn.Txn {
	return txn.Txn{Kind: txn.Access, Identities: []sdk.Identity{sdk.Super}, Access: (&accounts.Change{Request: &r}).Encode()}
}

// A member proposes writes with the identities that their client had. Those that the log has behind a revocation fail, also
// on a member that has started from a snapshot.
func TestWriteBehindARevocationFails(t *testing.T) {
	hash := access.HashToken("token")
	for name, revocation := range map[string]access.Request{
		"token":   {Do: access.RevokeToken, Name: access.TokenID(hash)},
		"account": {Do: access.RemoveAccount, Name: "ann"},
		"role":    {Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{access.AdminRole}},
	} {
		m := New(feed.Default())
		apply(t, m, 1000, open, txn.Txn{Kind: txn.Raise, Level: 4},
			accessRecord(access.Request{Do: access.AddSpace, Name: "team", Path: "/teams/one"}),
			accessRecord(access.Request{Do: access.AddAccount, Name: "ann", Roles: []string{access.AdminRole}}),
			accessRecord(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash}))
		state, err := ReadSnapshot(bytes.NewReader(snapshotOf(t, m)), feed.Default(), allocate)
		if err != nil {
			t.Fatal(err)
		}
		restarted := New(feed.Default())
		restarted.Replace(state)

		_, credential := m.Accounts.FindToken(hash)
		before, after, stranger := create(0, "/teams/one/before"), create(1, "/teams/one/after"), create(2, "/teams/one/stranger")
		before.Identities = m.Accounts.Complete(accounts.Proves(credential), func(sdk.Identity) bool { return false })
		after.Identities = before.Identities
		before.Rules, after.Rules, stranger.Rules = m.Rules, m.Rules, m.Rules
		for _, member := range []*Machine{m, restarted} {
			apply(t, member, 2000, before, accessRecord(revocation), after, stranger)
			if got := member.Tree.Children("/teams/one"); !slices.Equal(got, []string{"before"}) {
				t.Errorf("%s: the space has %v", name, got)
			}
		}
		if !bytes.Equal(snapshotOf(t, m), snapshotOf(t, restarted)) {
			t.Errorf("%s: the members differ", name)
		}
	}
}

// From level 4 on, the ACL auth leaves out the hash of a password whose user the server has verified.
func TestAuthStandsForTheVerifiedName(t *testing.T) {
	who := []sdk.Identity{{Scheme: "digest", ID: "ann:hash"}, {Scheme: "digest", ID: "ben:hash"}, {Scheme: "sasl", ID: "ann"}}
	for level, want := range map[uint64][]sdk.Identity{3: who, 4: who[1:]} {
		m, write := New(feed.Default()), create(0, "/a")
		write.Identities, write.Op.ACL = who, []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}
		apply(t, m, 1000, open, txn.Txn{Kind: txn.Raise, Level: level}, write)
		_, acl, _, _ := m.Tree.Get("/a")
		if !slices.EqualFunc(acl, want, func(entry sdk.ACL, id sdk.Identity) bool { return entry.Identity == id }) {
			t.Errorf("level %d: the ACL is %v", level, acl)
		}
	}
}

func TestLimitedTokenIsNoSuperuserAsTheAuthorOfARule(t *testing.T) {
	m, hash, rules := New(feed.Default()), access.HashToken("token"), []access.Right{access.RightRules}
	apply(t, m, 1000, open, txn.Txn{Kind: txn.Raise, Level: 4},
		accessRecord(access.Request{Do: access.AddRole, Name: "rules", Rights: rules}),
		accessRecord(access.Request{Do: access.AddAccount, Name: "ann", Roles: []string{"rules"}}),
		accessRecord(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash, Limit: &access.Limit{Rights: rules}}))
	_, credential := m.Accounts.FindToken(hash)
	for seq, path := range []string{sdk.GroveRoot, RulesRoot, RulesRoot + "/rule"} {
		write := create(uint64(seq), path)
		if write.Op.Mode, write.Rules = sdk.ModePersistent, m.Rules; seq > 0 {
			write.Identities = accounts.Proves(credential)
		}
		apply(t, m, 2000, write)
	}
	if author := m.Author("rule"); !author.Known || sdk.IsSuper(author.Who) {
		t.Errorf("the author is %+v", author)
	}
}
