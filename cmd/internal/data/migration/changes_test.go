//go:build oracle

package migration

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// write creates a node in a new session.
func write(t *testing.T, server, path string) {
	t.Helper()
	c := dial(t, server)
	defer c.Close()
	if _, err := c.Create(t.Context(), path, nil, sdk.ModePersistent, sdk.OpenACL()); err != nil {
		t.Fatal(err)
	}
}

// awaitChildren waits until the cluster has exactly these nodes below the root, besides its own.
func awaitChildren(t *testing.T, grove string, want ...string) {
	t.Helper()
	await(t, "the cluster has "+strings.Join(want, ", "), func() bool {
		c, err := client.Dial(t.Context(), client.Config{Servers: []string{grove}, ReadOnly: true})
		if err != nil {
			return false
		}
		defer c.Close()
		names, _, _ := c.Children(t.Context(), "/") // a new copy ends the session
		names = slices.DeleteFunc(names, func(name string) bool { return name == "zookeeper" || name == "grove" })
		return slices.Equal(slices.Sorted(slices.Values(names)), want)
	})
}

// A new server joins the ensemble, and the only server that the operator has named leaves it. The cluster follows the new
// one, and does not take over while that runs.
func TestReconfigurationWhileFollowing(t *testing.T) {
	t.Parallel()
	const settings = "reconfigEnabled=true\nskipACL=yes"
	old, added := newMember(t, "1"), newMember(t, "2")
	stopOld := old.start(t, "", settings)
	write(t, old.clients, "/before")
	grove := follow(t, old.quorum)
	added.start(t, "", settings, old.line)
	c := dial(t, old.clients)
	defer c.Close()
	await(t, "the new server votes", func() bool {
		_, _, err := c.Reconfig(t.Context(), sdk.Reshape{Joining: added.line, Version: -1})
		return err == nil
	})
	write(t, added.clients, "/between")
	awaitChildren(t, grove, "before", "between")
	_, _, _ = c.Reconfig(t.Context(), sdk.Reshape{Leaving: old.id, Version: -1}) // the change of the leader may cut the reply off
	await(t, "the cluster follows the new leader", func() bool {
		link := migrate(t, grove, core.MigrationRequest{Do: "status"}).Link
		return link != nil && link.Leader == added.quorum
	})
	stopOld()
	write(t, added.clients, "/after")
	awaitChildren(t, grove, "after", "before", "between")
	if reply := migrate(t, grove, core.MigrationRequest{Do: "finish"}); !strings.HasPrefix(reply.Error, added.quorum+" leads") {
		t.Errorf("%+v", reply)
	}
}

// The ensemble comes back with older files, and tells the cluster to truncate its log. The cluster forgets the same writes.
func TestTruncationWhileFollowing(t *testing.T) {
	t.Parallel()
	zk, older := newMember(t, "1"), filepath.Join(t.TempDir(), "older")
	stop := zk.start(t, "")
	write(t, zk.clients, "/kept")
	if err := os.CopyFS(older, os.DirFS(zk.data)); err != nil {
		t.Fatal(err)
	}
	grove := follow(t, zk.quorum)
	write(t, zk.clients, "/lost")
	awaitChildren(t, grove, "kept", "lost")
	stop()
	zk.data = older
	zk.start(t, "")
	awaitChildren(t, grove, "kept")
	write(t, zk.clients, "/later")
	awaitChildren(t, grove, "kept", "later")
}
