package upgradecheck

import (
	"context"
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// keyTree says of each path whether its node is private.
type keyTree map[string]bool

func (k keyTree) Children(_ context.Context, parent string) (names []string, stat sdk.Stat, _ error) {
	for child := range k {
		if path.Dir(child) == parent {
			names = append(names, path.Base(child))
			stat.NumChildren++
		}
	}
	return names, stat, nil
}

// Get gives data only to the nodes whose names end with "key".
func (k keyTree) Get(_ context.Context, node string) ([]byte, sdk.Stat, error) {
	if strings.HasSuffix(node, "key") {
		return []byte{}, sdk.Stat{}, nil
	}
	return nil, sdk.Stat{}, nil
}

func (k keyTree) GetACL(ctx context.Context, node string) ([]sdk.ACL, sdk.Stat, error) {
	_, stat, err := k.Children(ctx, node)
	if k[node] {
		return []sdk.ACL{{Perms: sdk.PermAll, Identity: tree.KeyClients}}, stat, err
	}
	return sdk.OpenACL(), stat, err
}

func TestPrivateKeysOutsideSpaces(t *testing.T) {
	const limit, nothing = 4, "[] [] <nil>"
	large := keyTree{"/e/a": false, "/e/b": false, "/e/c": false, "/e/d": false}
	for name, c := range map[string]struct {
		keys        keyTree
		space, role string
		want        string
	}{
		"an empty private root":   {keys: keyTree{"/e": true}, want: nothing},
		"a private root":          {keys: keyTree{"/e": true, "/e/a": true}, want: "[/e] [bob] <nil>"},
		"an open root":            {keys: keyTree{"/e/a": false, "/e/a/b": true, "/e/c": true}, want: "[/e/c /e/a/b] [bob] <nil>"},
		"a root in a space":       {keys: keyTree{"/e": true, "/e/a": true}, space: "/e", want: nothing},
		"only keys in a space":    {keys: keyTree{"/e": true, "/e/t": true, "/e/t/a": true}, space: "/e/t/a", want: nothing},
		"a key beside a space":    {keys: keyTree{"/e": true, "/e/a": true, "/e/ab": true}, space: "/e/a", want: "[/e/ab] [bob] <nil>"},
		"a key above a space":     {keys: keyTree{"/e": true, "/e/key": true, "/e/key/a": true}, space: "/e/key/a", want: "[/e/key] [bob] <nil>"},
		"too many keys":           {keys: large, want: "[] [] /e has more than 4 nodes outside spaces"},
		"as many as the limit":    {keys: large, space: "/e/d", want: nothing},
		"nobody who can lose any": {keys: large, role: access.AdminRole, want: nothing},
	} {
		w := keyWalker{client: c.keys, root: "/e", accounts: []access.Account{{Name: "bob", Roles: []string{c.role}}}}
		if c.space != "" {
			w.spaces = []access.Space{{Path: c.space}}
		}
		if got := fmt.Sprint(w.walk(t.Context(), limit)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
