package main

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/coretest"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

// restore moves the frontend to a new cluster that begins with a backup of the current cluster.
func (s *site) restore() {
	ask := func(request core.BackupRequest) core.BackupReply {
		reply := must(s.admin.Do(s.t.Context(), sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())}))
		return must(core.ParseBackupReply(string(reply.Data)))
	}
	var state bytes.Buffer
	head := ask(core.BackupRequest{Do: "begin", Decided: true})
	for part := head; !part.End && part.Error == ""; state.Write(part.Data) {
		part = ask(core.BackupRequest{Do: "read", ID: head.ID})
	}
	backup := must(core.MarkRestored(disk.Backup{
		Snapshot: must(disk.DecompressSnapshot(&state)), Index: head.Index, Term: head.Term, Entries: func(func(disk.Stored, error) bool) {},
	}))
	cluster := coretest.Open(s.t, 2, 1, func(c *core.Config) {
		must(0, os.MkdirAll(c.Dir, 0o700))
		must(0, disk.Create(c.Dir, c.Members, backup))
	})
	s.t.Cleanup(cluster.Close)
	must(0, cluster.Serve(s.t.Context()))
	s.node = cluster.Node(0)
	s.start()
}

// After the backup, the session may have released the lock to a client that still counts on it.
func TestSessionFromABackupCannotAcquireItsLockAgain(t *testing.T) {
	simulate(t, func(s *site) {
		c := s.shop
		old := c.session(`{"TTL":"30s","LockDelay":"0s"}`)
		c.expect("PUT kv/shop/lock?acquire="+old, yes)
		s.restore()
		c.expect("PUT kv/shop/lock?acquire="+old, "500 invalid session")
		c.expect("PUT kv/shop/lock?acquire="+c.session(""), no)
		time.Sleep(90 * time.Second)
		c.expect("PUT kv/shop/lock?acquire="+c.session(""), yes)
	})
}
