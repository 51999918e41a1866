package unread

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

const (
	blockBytes = 512 << 10 // of a full block, by Entry.Size
	smallBlock = 64 << 10  // a smaller last block takes the next entries too
	trimAfter  = 4 << 20   // bytes by which the files may grow in a round before their limits are checked
)

// Run copies, fetches and deletes unread changes until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	k.folder.Run(ctx, blockfiles.Owner{Tick: func(time.Time) {}, Write: k.round, Blocks: k.toScrub})
}

// round does all work that is due, and reports whether it has succeeded.
func (k *Keeper) round(ctx context.Context) bool {
	if !k.cfg.Started() { // an earlier state lacks subscriptions, whose backlogs must stay
		return true
	}
	err := k.work(ctx)
	k.folder.EndStep(err)
	if err == nil {
		k.folder.NoteSuccess()
	}
	return err == nil
}

// work brings the backlogs up to the part of the change log that stays, and then releases the part before.
func (k *Keeper) work(ctx context.Context) error {
	k.mu.Lock()
	wanted, erased, released := k.wanted, k.erased, k.released
	k.mu.Unlock()
	var needs map[string]need
	var through, zxid int64
	k.cfg.Store.View(func(s *fsm.State) {
		needs = needsOf(s)
		zxid = s.Zxid
		through = min(max(wanted, k.cfg.Changes.FactsAfter(s), s.NextHorizon()), zxid)
	})
	if erased > zxid {
		if err := k.noteErased(zxid); err != nil {
			return err
		}
		erased = zxid
	}
	if !k.cfg.Changes.On() {
		return nil
	}
	if err := errors.Join(k.dropDamaged(), k.dropRead(needs)); err != nil {
		return err
	}
	if err := k.trim(needs); err != nil { // first too, because a write fails on a full disk
		return err
	}
	reachable, complete := true, true
	var growth int64
	for _, digest := range slices.Sorted(maps.Keys(needs)) {
		n := needs[digest]
		n.from = later(n.from, sdk.PositionAfter(erased))
		if !reachable && k.needsOthers(digest, n) {
			continue
		}
		_, before := k.backlogOf(digest).sizes()
		switch err := k.extend(ctx, digest, n, sdk.PositionAfter(through)); {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, sdk.ErrNotServing): // the other members keep these changes, and the next round asks again
			reachable = false
		case errors.Is(err, ErrAgain):
			complete = false
		case err != nil:
			return err
		}
		_, after := k.backlogOf(digest).sizes()
		growth += after - before
		if growth > trimAfter {
			growth = 0
			if err := k.trim(needs); err != nil {
				return err
			}
		}
	}
	if err := k.trim(needs); err != nil {
		return err
	}
	k.folder.Sync()
	if complete && wanted > released {
		k.mu.Lock()
		k.released = wanted
		k.mu.Unlock()
		k.cfg.Changes.Wake()
	}
	return nil
}

// needsOthers reports whether a backlog can continue only with changes from other members.
func (k *Keeper) needsOthers(digest string, n need) (needs bool) {
	from := later(n.from, k.backlogOf(digest).end())
	k.cfg.Store.View(func(s *fsm.State) { needs = from.Before(sdk.PositionAfter(k.cfg.Changes.FactsAfter(s))) })
	return needs
}

// extend makes a backlog reach a position. After a loss, the backlog begins anew.
func (k *Keeper) extend(ctx context.Context, digest string, n need, until sdk.Position) error {
	for {
		blocks := k.backlogOf(digest)
		from := later(n.from, blocks.end())
		if !from.Before(until) {
			return nil
		}
		if blocks.end().Before(from) {
			blocks = nil
		}
		k.folder.EndStep(nil) // a wait for another member is no fault of the disk
		batch, err := k.read(ctx, &Query{Selection: n.selection, From: from, Until: until, Count: blockBytes, Bytes: blockBytes})
		if err != nil {
			return err
		}
		k.folder.BeginStep()
		if batch.Lost {
			blocks, from = nil, batch.To
		}
		if blocks, err = k.appendTo(blocks, digest, from, batch); err != nil {
			return err
		}
		if err := k.replace(digest, k.withinSize(blocks)); err != nil {
			return err
		}
	}
}

// appendTo returns a backlog with a batch that begins at its end, or at a position if it has no blocks.
func (k *Keeper) appendTo(blocks backlog, digest string, from sdk.Position, batch Batch) (backlog, error) {
	entries, err := k.withoutNeedless(blocks, batch.Entries)
	if err != nil {
		return nil, err
	}
	if len(blocks) > 0 {
		last := blocks[len(blocks)-1]
		if len(entries) == 0 {
			return k.lengthen(blocks, batch.To)
		}
		if last.size == 0 || last.size < smallBlock && k.cfg.Age == 0 { // with an age, new entries must not go with old ones
			before, err := k.load(last)
			if err != nil {
				return nil, err
			}
			blocks, from = blocks[:len(blocks)-1], last.from
			entries = slices.Concat(before.entries, entries)
		}
	}
	b, err := k.write(digest, from, batch.To, entries)
	return append(slices.Clip(blocks), b), err
}

// lengthen returns a backlog whose last block ends at a later position.
func (k *Keeper) lengthen(blocks backlog, to sdk.Position) (backlog, error) {
	last := blocks[len(blocks)-1]
	k.mu.Lock()
	longer := *last
	k.mu.Unlock()
	longer.to = to
	if err := os.Rename(k.pathOf(last), k.pathOf(&longer)); errors.Is(err, os.ErrNotExist) {
		k.suspect(last)
		return nil, ErrAgain
	} else if err != nil {
		return nil, err
	}
	k.folder.NoteWritten(k.folder.Path)
	return append(slices.Clone(blocks[:len(blocks)-1]), &longer), nil
}

func (k *Keeper) backlogOf(digest string) backlog {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.backlogs[digest]
}

// replace gives a selection other blocks, and deletes the files of those that it no longer has.
func (k *Keeper) replace(digest string, blocks backlog) (err error) {
	k.mu.Lock()
	old := k.backlogs[digest]
	k.backlogs[digest] = blocks
	if len(blocks) == 0 {
		delete(k.backlogs, digest)
	}
	k.mu.Unlock()
	for _, b := range old {
		if slices.ContainsFunc(blocks, func(kept *block) bool { return kept == b || kept.to == b.to && kept.name() == b.name() }) {
			continue
		}
		if removeErr := os.Remove(k.pathOf(b)); !errors.Is(removeErr, os.ErrNotExist) { // it may have been renamed
			err = errors.Join(err, removeErr)
		}
	}
	return err
}
