package ledger

import (
	"context"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// ownerOfShop answers for an account whose space lies in that of etcd's auth enable.
type ownerOfShop struct{}

func (ownerOfShop) Access(context.Context, sdk.Operator, access.Request) (access.Reply, error) {
	spaces := []access.Space{{Name: "etcd", ForKeys: true, HidesUse: true}, {Name: "shop"}}
	return access.Reply{Caller: &access.Caller{Accounts: []string{"ann"}, Owns: []string{"shop"}}, Spaces: spaces}, nil
}

func TestOwnerDoesNotGetTheUseOfAllKeys(t *testing.T) {
	all := []usage.Use{{Resource: usage.Nodes, Space: "shop", Amount: 1}, {Resource: usage.Nodes, Space: "etcd", Amount: 9}}
	l := New(ownerOfShop{})
	l.Add(func() []usage.Use { return all })
	got, err := l.For(t.Context(), nil)
	if err != nil || !slices.Equal(got, all[:1]) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestOwnerGetsTheUseOfItsServiceAccounts(t *testing.T) {
	all := []usage.Use{{Resource: usage.Tokens, User: "shop.*", Amount: 1}, {Resource: usage.Tokens, User: "bank.*", Amount: 9}}
	l := New(ownerOfShop{})
	l.Add(func() []usage.Use { return all })
	got, err := l.For(t.Context(), nil)
	if err != nil || !slices.Equal(got, all[:1]) {
		t.Errorf("%+v, %v", got, err)
	}
}
