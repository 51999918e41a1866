package migration

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// Given says what was written for a ZooKeeper server.
type Given struct {
	Snapshot string `json:"snapshot"` // the file
	Zxid     int64  `json:"zxid"`
	Nodes    int64  `json:"nodes"`
	Sessions int    `json:"sessions"`
	Strange  int    `json:"strange_sessions"` // those whose password ZooKeeper does not accept
	Left     int64  `json:"left_out"`         // nodes below /grove, which only Grove understands
	Largest  int    `json:"largest_data"`     // bytes of the node with the most data

	TTL          int64 `json:"ttl_nodes"`           // nodes with a time to live, which need extendedTypesEnabled
	EphemeralTTL int64 `json:"ephemeral_ttl_nodes"` // ephemeral nodes that lose their time to live
	Leased       int64 `json:"leased_nodes"`        // nodes of leases, which are left out
	HardQuotas   int64 `json:"hard_quotas"`         // quotas that need enforceQuota
	Buffer       int   `json:"max_buffer"`          // the least jute.maxbuffer with which ZooKeeper and its clients can use all nodes

	Accounts int `json:"left_out_accounts"`
	Spaces   int `json:"left_out_spaces"` // in ZooKeeper only ACLs protect their nodes
}

// Export writes a snapshot with which ZooKeeper 3.8 and later start, into the folder version-2 of a dataDir. It reads the
// data folder of a stopped node, or a saved file. The folder version-2 must be missing or empty.
func Export(from, dataDir string, keys backupkey.Keys) (Given, error) {
	return export(from, dataDir, keys, continueExactly)
}

// ExportOutdated is Export for data that lack the last writes of their cluster. ZooKeeper then continues above the zxids
// that the cluster has used until now, and no client can resume its session.
func ExportOutdated(from, dataDir string, keys backupkey.Keys, now time.Time) (Given, error) {
	return export(from, dataDir, keys, func(state *core.Detached) continuation { return continueAfterLoss(state, now) })
}

func export(from, dataDir string, keys backupkey.Keys, plan func(*core.Detached) continuation) (given Given, err error) {
	folder := filepath.Dir(zkdata.SnapshotPath(dataDir, 0))
	if filepath.Base(dataDir) == filepath.Base(folder) { // the operator has named version-2 itself, as for a restore
		folder = filepath.Clean(dataDir)
		dataDir = filepath.Dir(folder)
	}
	if there, err := os.ReadDir(folder); len(there) > 0 || err != nil && !errors.Is(err, os.ErrNotExist) {
		return given, cmp.Or(err, fmt.Errorf("%s is not empty", folder))
	}
	state, err := offline.Load(from, keys)
	if err != nil {
		return given, err
	}
	if state.Copying() {
		return given, fmt.Errorf("%s has only a part of the data: its cluster was still copying a ZooKeeper ensemble", from)
	}
	counts := state.AccountCounts()
	given.Accounts, given.Spaces = counts.Accounts+counts.KeyAccounts, counts.Spaces
	given.EphemeralTTL = state.EphemeralLeases()
	next := plan(state)
	given.Zxid, given.Snapshot = next.zxid, zkdata.SnapshotPath(dataDir, next.zxid)
	if err := os.MkdirAll(folder, 0o750); err != nil {
		return given, err
	}
	if err := given.save(folder, state, next); err != nil {
		return given, errors.Join(fmt.Errorf("export to %s: %w", folder, err), os.Remove(folder))
	}
	return given, nil
}

// save writes the file, which has its name when it is complete. After an error the folder is empty.
func (g *Given) save(folder string, state *core.Detached, next continuation) error {
	f, err := os.CreateTemp(folder, "new.*")
	if err != nil {
		return err
	}
	if err := durable.Finish(f, g.write(f, state, next)); err != nil {
		return err
	}
	return durable.RenameNew(f.Name(), g.Snapshot)
}

// write writes the state as a snapshot, and counts.
func (g *Given) write(f *os.File, state *core.Detached, next continuation) error {
	sessions := g.sessions(state, next)
	lists, err := lists(state)
	if err != nil {
		return err
	}
	w, err := zkdata.NewSnapshotWriter(f, sessions, lists)
	if err != nil {
		return err
	}
	sizes := newMessageSizes()
	err = state.Export(func(n *txn.ForeignNode) error {
		if sdk.Below(n.Path, sdk.GroveRoot) {
			g.Left++
			return nil
		}
		if sdk.Below(n.Path, sdk.LeasesRoot) {
			return nil
		}
		if n.Lease != 0 { // ZooKeeper would never delete it, so the export acts as if its lease had ended
			if g.Leased++; n.Stat.NumChildren == 0 {
				return nil
			}
			n.Data = nil
		}
		n.Stat.EphemeralOwner = next.session(n.Stat.EphemeralOwner)
		g.count(n)
		sizes.add(n)
		return w.Node(node(n))
	})
	if err != nil {
		return err
	}
	g.Buffer = sizes.largest
	return w.Close()
}

// count counts a node that is written.
func (g *Given) count(n *txn.ForeignNode) {
	g.Nodes++
	g.Largest = max(g.Largest, len(n.Data))
	if n.TTL > 0 {
		g.TTL++
	}
	if sdk.Below(n.Path, sdk.ZooKeeperRoot+"/quota") && strings.HasSuffix(n.Path, "/zookeeper_limits") && hardLimit.Match(n.Data) {
		g.HardQuotas++
	}
}

// hardLimit matches the limits of a quota if one of them is hard.
var hardLimit = regexp.MustCompile(`HardLimit=\d`)

func (g *Given) sessions(state *core.Detached, next continuation) (list []zkdata.Session) {
	all, strange := state.Sessions()
	for i, s := range all {
		list = append(list, zkdata.Session{ID: next.session(s.ID), Timeout: int32(s.Timeout)})
		if strange[i] {
			g.Strange++
		}
	}
	g.Sessions = len(all)
	return list
}

// lists are the ACLs that nodes have. Nodes with the same list share it.
func lists(state *core.Detached) (all [][]sdk.ACL, err error) {
	seen := make(map[*sdk.ACL]bool)
	err = state.Export(func(n *txn.ForeignNode) error {
		if first := &n.ACL[0]; !seen[first] {
			seen[first] = true
			all = append(all, n.ACL)
		}
		return nil
	})
	return all, err
}

// node is a node as ZooKeeper stores it. The members of an ensemble are not those of the cluster: its servers fill
// their node when they start.
func node(n *txn.ForeignNode) *zkdata.Node {
	owner := zkdata.Owner{Session: n.Stat.EphemeralOwner, TTL: n.TTL, Container: n.Container}
	stored := &zkdata.Node{Path: n.Path, Data: n.Data, ACL: n.ACL, Stat: zkdata.Stat{
		Czxid: n.Stat.Czxid, Mzxid: n.Stat.Mzxid, Ctime: n.Stat.Ctime, Mtime: n.Stat.Mtime,
		Version: n.Stat.Version, Cversion: n.Stat.Cversion, Aversion: n.Stat.Aversion, Owner: owner.Stored(), Pzxid: n.Stat.Pzxid,
	}}
	if n.Path == sdk.ZooKeeperRoot+"/config" {
		stored.Data, stored.Stat = []byte{}, zkdata.Stat{Aversion: -1}
	}
	return stored
}
