package nats_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

func TestDamagedMessagesOfTwoTeamsGiveBothAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir, spaces := t.TempDir(), map[string]string{"ann": "red", "ben": "blue"}
		o := openTeams(t, map[string]any{"store_dir": dir, "listen": nats.ReserveAddress(t)})
		var blocks []string // a stream that does not begin at 1 skips its first block
		for account, space := range spaces {
			blocks = append(blocks, filepath.Join(dir, fmt.Sprint("jetstream/grove-home-", o.setStream(account).ID), "streams/GROVE/msgs/2.blk"))
			o.write("/"+space+"/a", "the value")
			o.write("/"+space+"/b", "end")
			keepsValues(t, o.connect(account), "the value", "end")
			declare(t, o.connect(account), "worker", "grove.gap", "grove.created."+space+".a") // not while the gap is noted: see INTERNALS.md
		}
		ann := o.connect("ann")
		for _, block := range blocks {
			stored, err := os.ReadFile(block)
			if err != nil {
				t.Fatal(err)
			}
			file, err := os.OpenFile(block, os.O_WRONLY, 0)
			if err == nil {
				_, err = file.WriteAt([]byte("X"), int64(bytes.Index(stored, []byte("the value"))))
			}
			if err := errors.Join(err, file.Close()); err != nil {
				t.Fatal(err)
			}
		}
		await(t, "the server restarts", ann.IsClosed)
		await(t, "the repair is done", func() bool { return o.adapter.Warning() != "" && o.adapter.publishes() })
		for account, space := range spaces {
			created := "created." + space + ".a"
			takes(t, declare(t, o.connect(account), "worker", "grove.gap", "grove."+created), created+"=the value", "gap=")
		}
		o.write("/open", "")
		takes(t, declare(t, o.connect(""), "worker", "grove.gap", "grove.*.open"), "created.open=")
	})
}

// backUp returns a backup of the server, as a restore writes it.
func (o *teams) backUp() disk.Backup {
	ask := func(request core.BackupRequest) core.BackupReply {
		reply, err := core.ParseBackupReply(string(o.super.do(sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())}).Result.Data))
		if err != nil || reply.Error != "" {
			o.t.Fatal(err, reply.Error)
		}
		return reply
	}
	var stored []byte
	head := ask(core.BackupRequest{Do: "begin"})
	for part := head; !part.End; stored = append(stored, part.Data...) {
		part = ask(core.BackupRequest{Do: "read", ID: head.ID})
	}
	state, err := disk.DecompressSnapshot(bytes.NewReader(stored))
	if err != nil {
		o.t.Fatal(err)
	}
	backup, err := core.MarkRestored(disk.Backup{
		Snapshot: state, Index: head.Index, Term: head.Term, Name: "the backup", Entries: func(func(disk.Stored, error) bool) {},
	})
	if err != nil {
		o.t.Fatal(err)
	}
	return backup
}

// restoreTeams starts a server from a backup, in a new folder and without NATS.
func restoreTeams(t *testing.T, backup disk.Backup) *teams {
	peer := simtest.Listen(t)
	config := core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: peer, MaxTimeout: time.Hour}
	config.Members = []cluster.Member{{ID: "n1", Addr: peer.Addr().String()}}
	if err := disk.Create(config.Dir, config.Members, backup); err != nil {
		t.Fatal(err)
	}
	return teamsOf(t, openConfigured(t, config))
}

// There are more streams than may read a snapshot at once.
func TestStreamsBeginAgainAfterARestore(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setStream("ann")
		o.setStream("ben")
		logins := map[string]string{"red": "ann", "blue": "ben"}
		for _, name := range []string{"x", "y", "z"} {
			logins["red."+name] = o.tokenFor("ann", "/red/"+name)
		}
		nodeOf := func(root string) string { return "/" + strings.ReplaceAll(root, ".", "/") + "/a" }
		for root, login := range logins {
			o.write(nodeOf(root), "saved")
			takes(t, declare(t, o.connect(login), "worker", "grove.*."+root+".a"), "created."+root+".a=saved")
		}
		backup := o.backUp()
		o.write("/red/a", "lost")
		o.adapter.stop()

		o = restoreTeams(t, backup)
		o.serve(nil)
		for root, login := range logins {
			worker := declare(t, o.connect(login), "worker", "grove.gap", "grove.snapshot", "grove.*."+root+".a")
			takes(t, worker, "gap=", "snapshot."+root+".a=saved", "snapshot=")
			o.write(nodeOf(root), "new")
			takes(t, worker, "changed."+root+".a=new")
		}
		keepsValues(t, o.connect("ben"), "saved", "new")
		if warning := o.adapter.Warning(); warning != "" {
			t.Error(warning)
		}
	})
}
