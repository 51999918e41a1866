package client_test

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

func TestCacheFindsReadableNodesAmongManyRefusedNodes(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		c := open(t, s, "a")
		unreadable := []sdk.ACL{{Perms: sdk.PermCreate, Identity: sdk.OpenACL()[0].Identity}}
		ops := []sdk.Op{{Kind: sdk.OpCreate, Path: "/a", ACL: unreadable}}
		var want []string
		for i := range 1500 {
			path := fmt.Sprintf("/a/secret-%04d", i)
			ops = append(ops, sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: unreadable})
			if i%3 == 0 {
				ops = append(ops, sdk.Op{Kind: sdk.OpCreate, Path: path + "/open", ACL: sdk.OpenACL()})
				want = append(want, path+"/open")
			}
		}
		if _, err := c.Do(t.Context(), sdk.Op{Kind: sdk.OpMulti, Ops: ops}); err != nil {
			t.Fatal(err)
		}
		k := cached(t, c, "/a")
		<-k.Ready()
		var got []string
		for _, node := range k.Snapshot() {
			got = append(got, node.Path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the cache has %d nodes, want %d", len(got), len(want))
		}

		list := func(root, parent string) []sdk.OpResult {
			results, err := client.MultiRead(t.Context(), c, []sdk.Op{
				{Kind: sdk.OpGetChildren, Path: watchext.Marker(root, 0)},
				{Kind: sdk.OpGetData, Path: parent}, {Kind: sdk.OpGetData, Path: "/a/first"},
			})
			if err != nil {
				t.Fatal(err)
			}
			return results
		}
		cursor, err := base64.RawURLEncoding.DecodeString(string(list("/a", "/a")[1].Data))
		if err != nil || len(cursor) == 0 || strings.Contains(string(cursor), "secret") {
			t.Errorf("the first page has the cursor %q: %v", cursor, err)
		}
		if len(list("/a", "/")) != 3 || len(list("/", "/")) != 3 {
			t.Error("the server lists nodes outside the watch")
		}
	})
}
