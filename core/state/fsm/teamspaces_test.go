package fsm

import (
	"bytes"
	"testing"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// A member of 0.5.0 must get the same state from the same log.
func TestSpaceBoundsBeginAtLevel6(t *testing.T) {
	for level, want := range map[uint64]bool{5: false, 6: true} {
		m, hash := New(feed.Default()), access.HashToken("token")
		apply(t, m, 1000, open, txn.Txn{Kind: txn.Raise, Level: level},
			accessRecord(access.Request{Do: access.AddSpace, Name: "team", Path: "/team"}),
			accessRecord(access.Request{Do: access.AddAccount, Name: "ann", Roles: []string{"team.owner"}}),
			accessRecord(access.Request{Do: access.AddAccount, Name: "ben"}),
			accessRecord(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash}))
		_, credential := m.Accounts.FindToken(hash)
		for seq, op := range []sdk.Op{
			{Kind: sdk.OpDelete, Path: "/team", Version: sdk.AnyVersion},
			{Kind: sdk.OpSetACL, Path: "/", ACL: []sdk.ACL{readableByAll}, Version: sdk.AnyVersion},
			{Kind: sdk.OpPut, Path: "/team/a"},
		} {
			write := create(uint64(seq), op.Path)
			write.Op, write.Identities, write.Rules = op, accounts.Proves(credential), m.Rules
			apply(t, m, 2000, write)
		}
		if _, exists := m.Tree.Stat("/team"); exists != want {
			t.Errorf("level %d: the root exists: %t", level, exists)
		}

		grant := accessRecord(access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{"team.owner"}})
		grant.Identities = accounts.Proves(credential)
		apply(t, m, 3000, grant)
		var saved bytes.Buffer
		if err := m.Accounts.Capture().Save(&saved); err != nil {
			t.Fatal(err)
		}
		has := bytes.Contains(saved.Bytes(), []byte("guest_roles"))
		if has != want {
			t.Errorf("level %d: the snapshot has guest_roles: %t", level, has)
		}
	}
}
