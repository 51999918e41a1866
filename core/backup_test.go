package core

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/internal/backup"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

// askBackup sends a request as a superuser does.
func (c *client) askBackup(r BackupRequest) BackupReply {
	c.t.Helper()
	change := r.Reshape()
	reply, err := ParseBackupReply(string(c.must(sdk.Op{Kind: sdk.OpReconfig, Members: &change}).Result.Data))
	if err != nil {
		c.t.Fatal(err)
	}
	return reply
}

func operator(t *testing.T, n *Node) *client {
	return openClient(t, n, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
}

// readBackup reads a backup to its end.
func (c *client) readBackup(id uint64) []byte {
	c.t.Helper()
	var all []byte
	for end := false; !end; {
		part := c.askBackup(BackupRequest{Do: "read", ID: id})
		if part.Error != "" {
			c.t.Fatal(part.Error)
		}
		all, end = append(all, part.Data...), part.End
	}
	return all
}

// A backup that is read from a follower while clients write, and the changes behind it, give the whole state of the cluster,
// byte for byte.
func TestBackupAndChangesGiveTheState(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		_, followers := c.leader()
		n := c.nodes[followers[0]]
		reader := operator(t, n)
		reader.must(create("/w", ""))
		reader.must(create("/large", strings.Repeat("0123456789", 90_000)))
		ctx, stop := context.WithCancel(within(t))
		progress := make(chan struct{}, 1e6)
		written := make(chan []int, 1)
		go func() { written <- write(ctx, t, c.nodes[followers[1]], "/w", progress) }()
		for range 20 {
			<-progress
		}
		begun := reader.askBackup(BackupRequest{Do: "begin"})
		if begun.Error != "" || begun.Zxid == 0 || begun.Nodes == 0 {
			t.Fatalf("%+v", begun)
		}
		for range 100 {
			<-progress // before anything is read, so that the backup must not contain it
		}
		state, err := disk.DecompressSnapshot(bytes.NewReader(reader.readBackup(begun.ID)))
		if err != nil {
			t.Fatal(err)
		}
		d := NewDetached()
		if err := d.Restore(state); err != nil {
			t.Fatal(err)
		}
		if d.Zxid() != begun.Zxid || d.Nodes() != begun.Nodes {
			t.Errorf("the backup has zxid %#x and %d nodes, and not %#x and %d", d.Zxid(), d.Nodes(), begun.Zxid, begun.Nodes)
		}
		stop()
		<-written
		at := BackupRequest{Do: "changes", Cluster: begun.Cluster, Index: begun.Index, Term: begun.Term}
		await(t, "the changes give the state", func() bool {
			reply := reader.askBackup(at)
			if reply.Error != "" {
				t.Fatal(reply.Error)
			}
			for rest := reply.Data; len(rest) > 0; {
				var e disk.Stored
				var err error
				if e, rest, err = disk.DecodeFramed(rest); err != nil {
					t.Fatal(err)
				}
				if e.Index != at.Index+1 {
					t.Fatalf("entry %d follows on %d", e.Index, at.Index)
				}
				at.Index, at.Term = e.Index, e.Term
				entry, err := e.Entry()
				if err != nil {
					t.Fatal(err)
				}
				if err := d.Apply(entry); err != nil {
					t.Fatal(err)
				}
			}
			var out bytes.Buffer
			if _, err := d.WriteTo(&out); err != nil {
				t.Fatal(err)
			}
			return bytes.Equal(out.Bytes(), capture(t, n))
		})
	})
}

// Only a superuser reads a backup, from the node that has begun it, and two at a time.
func TestBackupLimits(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		change := BackupRequest{Do: "begin"}.Reshape()
		if got := openClient(t, n, sdk.Login{}).ask(sdk.Op{Kind: sdk.OpReconfig, Members: &change}); got.Code != sdk.CodeNoAuth {
			t.Errorf("anybody gets %v", got.Code)
		}
		c := operator(t, n)
		first, second := c.askBackup(BackupRequest{Do: "begin"}), c.askBackup(BackupRequest{Do: "begin"})
		if got := c.askBackup(BackupRequest{Do: "begin"}).Error; !strings.Contains(got, "try again later") {
			t.Errorf("a third backup: %q", got)
		}
		c.askBackup(BackupRequest{Do: "end", ID: first.ID})
		for _, id := range []uint64{first.ID, 7} {
			if got := c.askBackup(BackupRequest{Do: "read", ID: id}).Error; !strings.Contains(got, "no such backup") {
				t.Errorf("a backup that is closed: %q", got)
			}
		}
		c.readBackup(second.ID)
		if got := c.askBackup(BackupRequest{Do: "begin"}).Error; got != "" {
			t.Error(got)
		}
		other := operator(t, n)
		if got := other.askBackup(BackupRequest{Do: "begin"}).Error; got != "" {
			t.Error(got)
		}
		if err := other.Close(); err != nil {
			t.Error(err)
		}
		if got := c.askBackup(BackupRequest{Do: "begin"}).Error; got != "" {
			t.Error("the backup of a session that has ended counts: ", got)
		}
		if got := c.askBackup(BackupRequest{Do: "steal"}).Error; got != `a backup has no step "steal"` {
			t.Error(got)
		}
	})
}

// Who has entries that this cluster does not have learns that only a new backup helps.
func TestBackupGaps(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", SnapshotTrailing: 1})
		c := operator(t, n)
		begun := c.askBackup(BackupRequest{Do: "begin"})
		c.readBackup(begun.ID)
		ask := func(cluster string, index, term uint64) BackupReply {
			return c.askBackup(BackupRequest{Do: "changes", Cluster: cluster, Index: index, Term: term})
		}
		if r := ask(begun.Cluster, begun.Index, begun.Term); r.Gap || r.Error != "" {
			t.Errorf("%+v", r)
		}
		if r := ask("another", begun.Index, begun.Term); !r.Gap || !strings.Contains(r.Error, "another cluster") {
			t.Errorf("%+v", r)
		}
		if r := ask(begun.Cluster, begun.Index, begun.Term+1); !r.Gap || !strings.Contains(r.Error, "has other entries") {
			t.Errorf("%+v", r)
		}
		if r := ask(begun.Cluster, begun.Index+1e6, begun.Term); r.Gap || len(r.Data) > 0 {
			t.Errorf("the future: %+v", r)
		}
	})
}

// A node that is closed ends the backups that are read from it.
func TestCloseEndsBackups(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := operator(t, n)
		c.must(create("/a", strings.Repeat("x", backup.PartSize)))
		begun := c.askBackup(BackupRequest{Do: "begin"})
		if begun.Error != "" {
			t.Fatal(begun.Error)
		}
		if err := n.Close(); err != nil {
			t.Error(err)
		}
		if r := n.backups.Handle(within(t), c.Info().ID, BackupRequest{Do: "read", ID: begun.ID}); r.Error == "" {
			t.Errorf("read %d bytes after the end", len(r.Data))
		}
	})
}
