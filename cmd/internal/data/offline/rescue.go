package offline

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// Rescue turns a stopped member into the only member of a new cluster, which retires the old cluster.
type Rescue struct {
	Dir        string
	Self       cluster.Member
	Configured []cluster.Member // cluster.members, with which the member can still start
	Keys       backupkey.Keys
	Leave      []string // files that stay in place if they are inside Dir
	Retired    bool     // the member may belong to a retired cluster, because the operator gives up the successor

	// Salvage, unless it is nil, lets the new log end before damage. It gets a warning about the lost writes.
	Salvage func(warning string)

	// CheckOthers gets the other members before anything changes, and can refuse the rescue. It may be nil.
	CheckOthers func([]cluster.Member) error
}

// Rescued is the result of a rescue.
type Rescued struct {
	Kept      string    `json:"kept"`                // the directory that has the old data
	LastWrite time.Time `json:"last_write,omitzero"` // zero: the member has no write
}

// Run does the rescue, or completes an interrupted rescue.
func (r Rescue) Run() (done Rescued, err error) {
	lock, err := hold(r.Dir, 0)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, GiveToOwner(r.Dir), lock.Close()) }()
	leave, err := r.entriesToLeave()
	if err != nil {
		return done, err
	}
	if done.Kept, err = disk.Replace(r.Dir, leave, r.create); err != nil {
		return done, err
	}
	if done.LastWrite, err = r.lastWrite(done.Kept); err != nil {
		return done, fmt.Errorf("the rescue is complete, but the time of the last write is unknown: %w", err)
	}
	return done, nil
}

// checkOthers calls CheckOthers with the other members in the newest stored member list and in the configuration.
func (r Rescue) checkOthers(old *folder, entries iter.Seq2[disk.Stored, error]) error {
	if r.CheckOthers == nil {
		return nil
	}
	snapshots, err := old.Snapshots()
	if err != nil {
		return err
	}
	var stored []cluster.Member
	if i := slices.IndexFunc(snapshots, func(s disk.Snapshot) bool { return s.ID == old.id }); i >= 0 {
		stored = snapshots[i].Members
	}
	for entry, err := range entries {
		if err == nil && entry.Kind == disk.KindMembers {
			stored, err = entry.Members()
		}
		if err != nil {
			return err
		}
	}
	isSelf := func(m cluster.Member) bool { return m.ID == r.Self.ID }
	return r.CheckOthers(slices.DeleteFunc(slices.Concat(stored, r.Configured), isSelf))
}

// create writes the data directory of the successor.
func (r Rescue) create(dir string) (err error) {
	old := new(folder)
	if old.Folder, err = disk.OpenEncryptedFolder(r.Dir, r.Keys.Ring.Cipher()); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Folder.Close()) }()
	retired, err := old.Retired()
	switch err = errors.Join(err, old.look(r.Dir)); {
	case err != nil:
		return err
	case old.head.Node != r.Self.ID && !disk.HasLogOf(r.Dir, r.Self.ID):
		return fmt.Errorf("%s belongs to member %q, and node.id is %q: give the configuration of that member", r.Dir, old.head.Node, r.Self.ID)
	case old.Cluster == 0:
		return fmt.Errorf("%s has no data of a cluster: rescue another member", r.Dir)
	case retired.Has(old.Cluster) && !r.Retired:
		return fmt.Errorf("%s belongs to a retired cluster, which has a successor already: to undo that rescue, see 'grove manual rescue'", r.Dir)
	case !retired.Has(old.Cluster):
		retired = retired.With(old.Cluster)
	}
	from, part := point(old), &salvaged{folder: old}
	if r.Salvage != nil {
		from = part
	}
	if err := r.checkOthers(old, from.entries()); err != nil {
		return err
	}
	counted := &tallied{point: from, last: old.head.Index}
	backup := disk.Backup{Index: old.head.Index, Term: old.head.Term, Entries: counted.entries()}
	state, err := old.snapshot()
	if err != nil {
		return err
	}
	if state != nil {
		defer func() { err = errors.Join(err, state.Close()) }()
		backup.Snapshot = state
	}
	if backup, err = core.MarkRestored(backup); err != nil {
		return err
	}
	backup.Retires, backup.Configured = retired, r.Configured
	err = Create(dir, r.Self.ID, []cluster.Member{r.Self}, backup, r.Keys.FolderCipher())
	if err == nil && part.damage != nil {
		r.Salvage(part.warning("the new cluster", counted.last))
	}
	return err
}
