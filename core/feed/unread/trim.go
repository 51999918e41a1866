package unread

import (
	"errors"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/fsm"
)

// all returns the backlogs as they are now.
func (k *Keeper) all() map[string]backlog {
	k.mu.Lock()
	defer k.mu.Unlock()
	return maps.Clone(k.backlogs)
}

// dropRead deletes the blocks that no subscription needs any more.
func (k *Keeper) dropRead(needs map[string]need) (err error) {
	for digest, blocks := range k.all() {
		n, needed := needs[digest]
		k.cfg.Store.View(func(s *fsm.State) { // the data directory may have gone back to an earlier copy
			_, replaced := s.Feed.Replaced(blocks.end().Zxid - 1)
			needed = needed && !replaced
		})
		rest := blocks
		for len(rest) > 0 && (!needed || !n.from.Before(rest[0].to)) {
			rest = rest[1:]
		}
		if len(rest) < len(blocks) {
			err = errors.Join(err, k.replace(digest, rest))
		}
	}
	return err
}

// withinSize returns a backlog without the blocks that it has beyond Config.Bytes.
func (k *Keeper) withinSize(blocks backlog) backlog {
	for size, _ := blocks.sizes(); size-blocks[0].size >= k.cfg.Bytes; blocks = blocks[1:] {
		size -= blocks[0].size
	}
	return blocks
}

// copiesOfAccount limits the files of all backlogs of an account, as a multiple of Config.Bytes.
const copiesOfAccount = 16

// trim deletes the blocks that are too old. While an account is beyond its limit or the disk is short, it also deletes the
// oldest blocks of the largest backlog of the account that takes the most space.
func (k *Keeper) trim(needs map[string]need) error {
	stored := int64(0)
	ofAccount, ofBacklog := map[string]int64{}, map[string]int64{}
	count := func(digest string) {
		size, bytes := k.backlogOf(digest).sizes()
		if size == 0 { // it has nothing to delete
			bytes = 0
		}
		ofAccount[needs[digest].selection.Reader.Account] += bytes - ofBacklog[digest]
		stored += bytes - ofBacklog[digest]
		ofBacklog[digest] = bytes
	}
	for digest := range k.all() {
		for k.isOld(k.backlogOf(digest)[0]) {
			if err := k.dropFirst(digest); err != nil {
				return err
			}
		}
		count(digest)
	}
	k.folder.SetStored(stored)
	if stored == 0 {
		return nil
	}
	for room := k.folder.Room(); stored > 0; {
		account := largest(ofAccount, func(string) bool { return true })
		if stored <= room && ofAccount[account] <= copiesOfAccount*k.cfg.Bytes {
			break
		}
		victim := largest(ofBacklog, func(digest string) bool { return needs[digest].selection.Reader.Account == account })
		k.cfg.Logger.Warn("unread changes are deleted, because the disk is short or their account has too many",
			"account", account, "bytes", k.backlogOf(victim)[0].size)
		if err := k.dropFirst(victim); err != nil {
			return err
		}
		count(victim)
	}
	k.folder.SetStored(stored)
	return nil
}

// largest returns the key with the most bytes among those that pass a test.
func largest(bytesOf map[string]int64, passes func(string) bool) (found string) {
	most := int64(0)
	for key, bytes := range bytesOf {
		if bytes > most && passes(key) {
			found = key
			most = bytes
		}
	}
	return found
}

// isOld reports whether a block has a change that is older than Config.Age on the steady clock.
func (k *Keeper) isOld(b *block) (old bool) {
	if k.cfg.Age > 0 && b.size > 0 {
		k.cfg.Store.View(func(s *fsm.State) {
			old = k.cfg.Store.SteadyNow()-s.Calendar.Steady(b.zxid, b.time) > k.cfg.Age.Milliseconds()
		})
	}
	return old
}

// dropFirst deletes the first block of a backlog. An empty block replaces the last one, or the member would fetch it again.
func (k *Keeper) dropFirst(digest string) error {
	blocks := k.backlogOf(digest)
	if len(blocks) > 1 {
		return k.replace(digest, blocks[1:])
	}
	if err := k.replace(digest, nil); err != nil { // first, because the disk may be full
		return err
	}
	empty, err := k.write(digest, blocks.end(), blocks.end(), nil)
	if err != nil {
		return err
	}
	return k.replace(digest, backlog{empty})
}

// suspect has Run check a block.
func (k *Keeper) suspect(b *block) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.suspects[b] = true
	k.folder.Wake()
}

// dropDamaged deletes what a damaged block makes useless. With other members that is its whole backlog, which the member
// then fetches. A single member keeps the later blocks.
func (k *Keeper) dropDamaged() (err error) {
	k.mu.Lock()
	suspects := slices.Collect(maps.Keys(k.suspects))
	clear(k.suspects)
	k.mu.Unlock()
	for _, b := range suspects {
		blocks := k.backlogOf(b.digest)
		at := slices.Index(blocks, b)
		if at < 0 {
			continue
		}
		_, _, cause := readFile(k.pathOf(b), b.digest, k.folder.Cipher)
		if !errors.Is(cause, disk.ErrDamaged) {
			err = errors.Join(err, cause)
			continue
		}
		k.folder.NoteDamage(cause)
		rest := blocks[at+1:]
		if len(k.cfg.Store.OtherMembers(k.cfg.ID)) > 0 {
			rest = nil
		}
		err = errors.Join(err, k.replace(b.digest, rest))
	}
	return err
}

// toScrub yields all blocks for a scrub.
func (k *Keeper) toScrub(yield func(blockfiles.Block) bool) {
	for _, blocks := range k.all() {
		for _, b := range blocks {
			check := func() (int, error) {
				if _, _, err := readFile(k.pathOf(b), b.digest, k.folder.Cipher); err != nil {
					k.suspect(b)
				}
				return int(b.stored), nil
			}
			if !yield(blockfiles.Block{Path: k.pathOf(b), Check: check}) {
				return
			}
		}
	}
}
