package core

import (
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// An owner takes readers off the ACL of a node, and then deletes it, opens it or creates it again. They never get its
// earlier data: not from memory, not from the files, and not after a restart.
func TestClosingHidesEarlierDataForGood(t *testing.T) {
	ben := sdk.Identity{Scheme: "digest", ID: "ben:x"}
	for name, windowBytes := range map[string]int64{"memory": 1 << 20, "files": 4 << 10} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				cfg := withFiles(t)
				cfg.Feed.Bytes = windowBytes
				n := openNode(t, cfg)
				awaitLevel(t, n)
				c := openClient(t, n, ann)
				setACL := func(path string, acl []sdk.ACL) {
					c.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion})
				}
				for _, path := range []string{"/x-deleted", "/x-opened", "/x-again", "/x-public", "/x-late"} {
					c.must(create(path, path))
				}
				c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/x-team", Data: []byte("/x-team"), ACL: append([]sdk.ACL{{Perms: sdk.PermRead, Identity: ben}}, private...)})
				fill(t, n, "/a", 50)
				for _, path := range []string{"/x-deleted", "/x-opened", "/x-again", "/x-team"} {
					setACL(path, private)
				}
				for _, path := range []string{"/x-deleted", "/x-again", "/x-team", "/x-public"} {
					c.must(sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
				}
				setACL("/x-opened", sdk.OpenACL())
				c.must(create("/x-again", "new"))
				fill(t, n, "/b", 50)
				setACL("/x-late", private) // the window of the snapshot has this closing
				setACL("/x-late", sdk.OpenACL())
				check := func(when string, want []string, who ...sdk.Identity) {
					t.Helper()
					var got []string
					for _, txn := range mustReadAll(t, n, sdk.Following{Paths: []string{"/x-*"}, Details: who != nil}, who...) {
						if change := txn.Changes[0]; who != nil || !change.Private {
							if change.Previous != nil && change.Path != "/x-public" && !slices.Contains(want, change.Path) {
								t.Errorf("%s, %v gets the previous data of %s", when, who, change.Path)
							}
							if change.Kind == sdk.Created {
								got = append(got, string(change.Data))
							}
						}
					}
					if !slices.Equal(got, want) {
						t.Errorf("%s, %v gets %q, and should get %q", when, who, got, want)
					}
				}
				for _, when := range []string{"at once", "after a start from a snapshot"} {
					check(when, []string{"/x-public", "new"})
					check(when, []string{"/x-public", "new"}, ben)
					check(when, []string{"/x-deleted", "/x-opened", "/x-again", "/x-public", "/x-late", "/x-team", "new"}, ann.Identities...)
					saveSnapshot(t, n)
					n = reopen(t, n, cfg)
				}
			})
		})
	}
}
