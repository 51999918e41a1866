package accounts

import (
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestGrantsOfTokensCountAgainstTheirUser(t *testing.T) {
	s := newestStory(t)
	large := &access.Limit{Grants: []access.Grant{{Path: "/" + strings.Repeat("x", 16<<10-33), Perms: access.Perms(sdk.PermRead)}}}
	leftover := s.token(s.as("ann"), access.Request{Bound: true, Limit: large})
	for range 256 {
		if !s.table.Valid(leftover) {
			t.Fatal("the leftover has gone below the limit")
		}
		s.token(super, access.Request{Name: "ann", Limit: large})
	}
	if got := SharesOf(s.table).TokenBytes; s.table.Valid(leftover) || !slices.Equal(got, []Share{{"ann", 4 << 20, 4 << 20}}) {
		t.Errorf("the shares are %v, and the leftover holds: %v", got, s.table.Valid(leftover))
	}
	more := access.Request{Do: access.AddToken, Name: "ann", TokenHash: access.HashToken("more"), Limit: large}
	s.fails(super, more, "the tokens of ann have 4096 KiB of grants")
	s.token(super, access.Request{Name: "ann"})
}
