package offline

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// Restore makes, from a saved file, the data folder of a node of a new cluster: of this node alone, or of members that
// are all restored from the same file. The folder must be missing or empty.
func (s Source) Restore(dir, node string, members []cluster.Member) error {
	if err := Vacant(dir); err != nil {
		return err
	}
	if s.ChooseMembers != nil {
		reached, err := s.reach(Moment{})
		if err == nil {
			members, s.Configured, err = s.ChooseMembers(reached.voters, reached.Time)
		}
		if err != nil {
			return err
		}
	}
	return s.restore(dir, node, members, nil)
}

// RestoreAt is Restore with the state of a moment, which can also come from a folder that 'grove backup follow' writes.
func (s Source) RestoreAt(until Moment, dir, node string, members []cluster.Member) (reached Reached, err error) {
	if err := Vacant(dir); err != nil {
		return reached, err
	}
	if reached, err = s.reach(until); err != nil {
		return reached, err
	}
	if s.ChooseMembers != nil {
		if members, s.Configured, err = s.ChooseMembers(reached.voters, reached.Time); err != nil {
			return reached, err
		}
	}
	return reached, s.restore(dir, node, members, &reached)
}

// restore makes a data folder of what a backup has up to an end; nil: of everything.
func (s Source) restore(dir, node string, members []cluster.Member, end *Reached) (err error) {
	p, sum, err := s.openUntil(end)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	head := p.about()
	advice := "add --key-file or --config with a key that encrypts"
	if s.Keys.Member != nil || s.Configured != nil {
		advice = "set data.key_file in the member's settings"
	}
	if err := head.refuseClearText(s.Keys, "the data directory would not be encrypted: "+advice+", or else"); err != nil && s.Keys.FolderCipher() == nil {
		return err
	}
	backup := disk.Backup{Index: head.Index, Term: head.Term, Entries: p.entries(), Name: sum, Configured: s.Configured, Implied: s.Implied}
	if end != nil {
		backup.Name = fmt.Sprintf("%s %d %d", sum, end.index, end.records) // other ends are other clusters
	}
	state, err := p.snapshot()
	if err != nil {
		return err
	}
	if state != nil {
		backup.Snapshot = state
	}
	if end != nil && s.Above > end.Zxid {
		backup = core.ContinueAbove(backup, s.Above)
	}
	mark := core.MarkRestored
	if s.KeepLeases {
		mark = core.MarkRestoredWithLeases
	}
	backup, err = mark(backup)
	if err == nil {
		saved, followed := head.Saved, head.Followed
		if end != nil && end.base > 0 {
			saved, followed = end.Time, true
		}
		err = create(dir, node, members, backup, s.Keys.FolderCipher(), func() error { return core.ExpectBackups(dir, saved, followed) })
	}
	if err != nil {
		return fmt.Errorf("restore %s: %w", s.Name, err)
	}
	return nil
}

// Create makes the data folder of a node of a new cluster with these members, from a backup. The folder must be
// missing or empty, and is so again after an error. cipher encrypts it, unless it is nil.
func Create(dir, node string, members []cluster.Member, backup disk.Backup, cipher disk.Cipher) error {
	return create(dir, node, members, backup, cipher, func() error { return nil })
}

// create is Create with a function that adds files.
func create(dir, node string, members []cluster.Member, backup disk.Backup, cipher disk.Cipher, add func() error) (err error) {
	if err := Vacant(dir); err != nil {
		return err
	}
	_, missing := os.Stat(dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	lock, err := hold(dir, os.O_CREATE)
	if err != nil {
		return err
	}
	err = disk.CreateEncrypted(dir, members, backup, cipher)
	if err == nil {
		err = disk.WriteFile(filepath.Join(dir, "node.id"), node+"\n")
	}
	if err == nil {
		err = add()
	}
	if err == nil {
		err = GiveToOwner(dir)
	}
	if err != nil {
		err = errors.Join(err, empty(dir, missing != nil))
	}
	return errors.Join(err, lock.Close())
}
