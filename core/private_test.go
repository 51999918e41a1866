package core

import (
	"bytes"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

var (
	private = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "digest", ID: "ann:x"}}}
	ann     = sdk.Login{Identities: []sdk.Identity{private[0].Identity}}
)

// marks tells of each change of a node, by its data, whether it is public.
func marks(t *testing.T, n *Node, path string) map[string]bool {
	t.Helper()
	feed, err := n.Follow(t.Context(), sdk.Following{Paths: []string{path}, Kinds: []sdk.ChangeKind{sdk.Created, sdk.Changed}})
	if err != nil {
		t.Fatal(err)
	}
	found := make(map[string]bool)
	last := n.store.Zxid()
	for dst := make([]sdk.Transaction, 64); ; {
		count, err := feed.Next(within(t), dst)
		if err != nil {
			t.Fatal(err)
		}
		for _, txn := range dst[:count] {
			for _, c := range txn.Changes {
				found[string(c.Data)] = !c.Private
			}
			if txn.Zxid == last {
				return found
			}
		}
	}
}

// A change is not marked as private when everybody could read the node then, and still can. The marks survive a restart,
// also at feature level 1, where the change log does not keep them.
func TestFeedMarksPrivateChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := Config{ID: "n1", Dir: t.TempDir()}
		n := openNode(t, cfg)
		awaitLevel(t, n)
		c := openClient(t, n, ann)
		acl := func(path string, acl []sdk.ACL) {
			c.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion})
		}
		hidden := create("/opened", "hidden")
		hidden.ACL = private
		c.must(hidden)
		acl("/opened", sdk.OpenACL())
		c.must(set("/opened", "shown"))
		c.must(create("/closed", "early"))
		acl("/closed", private)
		c.must(set("/closed", "late"))
		c.must(create("/open", "open"))
		c.must(set("/open", "last"))
		check := func(when string, unknown bool) {
			t.Helper()
			for path, want := range map[string]map[string]bool{
				"/opened": {"hidden": false, "shown": !unknown}, "/closed": {"early": false, "late": false}, "/open": {"open": true, "last": true},
			} {
				got := marks(t, n, path)
				for data, public := range want {
					if mark, there := got[data]; !there || mark != public {
						t.Errorf("%s: data %q of %s: public %v, in the feed %v; want public %v", when, data, path, mark, there, public)
					}
				}
			}
		}
		restart := func() {
			t.Helper()
			if err := (machine{n}).Restore(bytes.NewReader(capture(t, n))); err != nil {
				t.Fatal(err)
			}
		}
		check("at once", false)
		restart()
		check("after a restart", false)
		n.sessions.lock.Lock()
		n.sessions.state.Level, n.sessions.state.Feed = 1, firstRelease(t, n.sessions.state.Feed)
		n.sessions.lock.Unlock()
		restart()
		check("after a restart at level 1", true)
	})
}

// firstRelease is the feed as a cluster of the first release has it.
func firstRelease(t *testing.T, w *feed.Window) *feed.Window {
	t.Helper()
	all := make([]sdk.Transaction, 100)
	count, err := w.After(w.Floor(), all)
	if err != nil || count == len(all) {
		t.Fatal(count, err)
	}
	old := feed.New(feed.Default())
	for _, txn := range all[:count] {
		old.Append(txn)
	}
	return old
}

// What a snapshot for followers shows has the marks, too.
func TestSnapshotMarksPrivateNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, ann)
		hidden := create("/hidden", "x")
		hidden.ACL = private
		c.must(hidden)
		c.must(create("/open", "x"))
		s, err := n.Snapshot(t.Context(), "/")
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		got := make(map[string]bool)
		for dst := make([]sdk.Change, 16); ; {
			count, err := s.Next(t.Context(), dst)
			if err != nil {
				break
			}
			for _, c := range dst[:count] {
				got[c.Path] = !c.Private
			}
		}
		if public, there := got["/hidden"]; !there || public || !got["/open"] {
			t.Errorf("marks: %v", got)
		}
	})
}
