package dirimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	// A larger transaction gets a trial first, because a server closes the connection on a request far beyond its limit.
	smallBytes = 64 << 10

	maxAttempts = 8
	// In its first attempts, an import with Delete checks that nothing in the subtree has changed. Later attempts tolerate
	// new siblings of ephemeral nodes, because a busy lock would otherwise block the import.
	strictAttempts = 3
)

// Session makes the requests of an import, for a command or for a caller of the HTTP API.
type Session interface {
	protection.Session
	Sync(ctx context.Context, path string) error
	LastZxid() int64
}

// Import describes the import of a directory.
type Import struct {
	Client Session
	Source *Source
	Copy   *Copy // if set, Run reads the Source from there
	Root   string

	Restore *Restore // if set, it replaces Source, and Run sets Root

	Progress subtree.Progress

	Delete bool // delete the nodes that have no file
	Split  bool // use several transactions if one is not enough
	DryRun bool

	Overwrite bool // undo changes by hand; see package hotfix

	Reviewed string // if set, the ID that the plan must have
	OnlyNew  bool   // an existing Root, or any existing node of a Restore, is a subtree.ExistsError
	MaxBytes int    // if set, a larger change is subtree.ErrTooLarge

	NamesOnly   bool // a dry run shows no diffs and no reasons of rules
	NoDiffs     bool // a dry run computes no diffs
	SkipRefused bool // write the changes that the rules accept, in several transactions if necessary

	cluster *subtree.Cluster
	refused []*Change
	more    bool                               // rules refuse more changes than those
	changes atomic.Pointer[map[string]*Change] // of the current attempt, by path
}

// Run compares and writes, and starts again if another client has written in between. It returns the plan even with an
// error, unless the comparison has failed. Each request gets the full timeout.
func (im *Import) Run(ctx context.Context) (plan *Plan, err error) {
	defer timeout.Pause(ctx)()
	if im.Restore != nil {
		im.Root = im.Restore.Top()
		im.cluster, err = subtree.Open(ctx, im.Client, im.Restore.Logins)
	} else {
		im.cluster, err = Open(ctx, im.Client, im.Progress)
	}
	if err != nil {
		return nil, err
	}
	ctx = im.mark(ctx)
	for attempt := 1; ; attempt++ {
		plan, err = im.attempt(ctx, im.Delete && attempt <= strictAttempts)
		if !errors.Is(err, ErrChangedMeanwhile) || plan != nil && plan.Applied > 0 || attempt == maxAttempts {
			return plan, err
		}
	}
}

// Open returns the cluster of a session. It refuses ZooKeeper, which lacks the checks of a transaction.
func Open(ctx context.Context, c Session, progress subtree.Progress) (*subtree.Cluster, error) {
	cluster, err := subtree.Open(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	if !cluster.TellsKinds() {
		return nil, fmt.Errorf("this needs a Grove cluster: %w", sdk.CodeUnimplemented)
	}
	cluster.Progress = progress
	return cluster, nil
}

func (im *Import) attempt(ctx context.Context, strict bool) (*Plan, error) {
	if err := timeout.Step(ctx, func(ctx context.Context) error { return im.Client.Sync(ctx, im.Root) }); err != nil {
		return nil, err
	}
	zxid := im.Client.LastZxid()
	if im.Copy != nil {
		if err := im.readOriginals(ctx); err != nil {
			return nil, err
		}
	}
	top, err := im.read(ctx)
	if err != nil {
		return nil, err
	}
	if im.Restore != nil {
		return im.attemptRestore(ctx, top, zxid)
	}
	if im.OnlyNew && top.live != nil {
		return nil, subtree.ExistsError(im.Root)
	}
	plan, err := newPlan(top, im.Delete)
	if err == nil && im.Copy != nil {
		if err := im.completeCopy(ctx, plan, top, zxid); err != nil {
			return nil, err
		}
		err = plan.readers.Refusal(im.Copy.AllowNewReaders, protection.AllowFlag)
	}
	if err == nil {
		err = im.review(ctx, plan, top)
		plan.Zxid = max(plan.Zxid, zxid)
	}
	if err != nil {
		return plan, err
	}
	return plan, im.keepHotfixes(ctx, plan, top, zxid, func() error { return im.write(ctx, plan, top, zxid, strict) })
}

// write applies a plan with the guards of its nodes, or only validates it in a dry run.
func (im *Import) write(ctx context.Context, plan *Plan, top *pair, zxid int64, strict bool) error {
	if len(plan.Changes) == 0 {
		return nil
	}
	plan.Notices = slices.Concat(plan.readers.Exposed, plan.Notices)
	changes := make(map[string]*Change)
	for _, c := range plan.Changes {
		changes[c.Path] = c
	}
	im.changes.Store(&changes)
	guards, _ := top.guards(zxid)
	if strict && top.live != nil {
		guards = []sdk.Op{{Kind: sdk.OpCheckBelow, Path: im.Root, Zxid: zxid}}
	}
	return im.apply(ctx, plan, transaction{guards: append(guards, plan.aclChecks...), changes: plan.Changes})
}

// attemptRestore continues an attempt whose source is a Restore. Each change guards only its own node.
func (im *Import) attemptRestore(ctx context.Context, top *pair, zxid int64) (*Plan, error) {
	plan, err := im.planRestore(ctx, top)
	if err != nil {
		return nil, err
	}
	if err := im.review(ctx, plan, top); err != nil {
		return plan, err
	}
	plan.Zxid = max(plan.Zxid, zxid)
	plan.Unprotected = plan.readers.Warnings
	if err := plan.readers.Refusal(im.Restore.AllowNewReaders, protection.AllowFlag); err != nil {
		return plan, err
	}
	plan.Unprotected = slices.Concat(plan.readers.Exposed, plan.readers.Warnings)
	return plan, im.keepHotfixes(ctx, plan, top, zxid, func() error { return im.applyRestore(ctx, plan) })
}

// untriedBytes returns the size up to which a transaction is sent without a trial. A restore can have a gigabyte, which
// trials would send twice.
func (im *Import) untriedBytes() int {
	if im.Restore != nil {
		return batching.Bytes
	}
	return smallBytes
}

// splitsAtOnce reports whether a restore of this size is split without asking whether the server accepts it whole.
func (im *Import) splitsAtOnce(size int) bool {
	return im.Restore != nil && (im.Split || im.SkipRefused) && size > wire.DefaultFrameLimit
}

// apply writes a plan, or only validates it in a dry run.
func (im *Import) apply(ctx context.Context, plan *Plan, whole transaction) error {
	size := whole.size()
	if im.MaxBytes > 0 && size > im.MaxBytes {
		return subtree.ErrTooLarge
	} else if !im.DryRun && size <= im.untriedBytes() {
		_, err := im.send(ctx, whole, false)
		plan.Transactions = 1
		if err == nil {
			plan.Applied = len(plan.Changes)
		}
		if _, refused := errors.AsType[*sdk.Refusal](err); !refused && !errors.Is(err, batching.ErrTooLarge) {
			return err
		}
	}
	if !im.DryRun && (im.SkipRefused || im.splitsAtOnce(size)) {
		return im.writeParts(ctx, plan)
	}
	split, err := im.judge(ctx, plan, whole)
	if c, isCommand := im.Client.(*client.Client); isCommand && im.DryRun && errors.Is(err, sdk.CodeNoAuth) && !im.moves() && im.Restore == nil {
		err = im.judgeLocally(ctx, c, plan, err)
	}
	plan.Transactions, err = 1, cmp.Or(im.refusal(), err)
	if split {
		plan.Transactions = max(size/batching.Bytes+1, 2)
	}
	plan.MoreRefusals = im.more
	if im.DryRun && !im.NamesOnly && !im.NoDiffs && im.Restore == nil {
		plan.addDiffs()
	}
	if err != nil || im.DryRun {
		return err
	}
	if split {
		return im.writeParts(ctx, plan)
	}
	if _, err = im.send(ctx, whole, false); err == nil {
		plan.Applied = len(plan.Changes)
	}
	return err
}

// writeParts writes the changes that the rules accept, and moves them to the front of the plan.
func (im *Import) writeParts(ctx context.Context, plan *Plan) error {
	var applied []*Change
	try := func(t transaction) (*Change, error) { return im.send(ctx, t, true) }
	whole := transaction{changes: plan.Changes}
	job := newJob(whole, try, func(t transaction) (*Change, error) {
		if t.size() > im.untriedBytes() {
			if c, err := try(t); err != nil {
				return c, err
			}
		}
		if c, err := im.send(ctx, t, false); err != nil {
			return c, err
		}
		plan.Transactions++
		im.Progress.Add("written", len(t.changes))
		applied = append(applied, t.changes...)
		return nil, nil
	})
	job.SkipRefused, job.DeleteLast = im.SkipRefused, plan.Untried > 0
	plan.Transactions, plan.Untried = 0, 0
	if im.Restore != nil { // no trial has preceded its writes
		job.Validate = sendByIndex(whole, try, try)
	}
	err := job.Write()
	if err == nil || errors.Is(err, batching.ErrStopped) {
		im.noteRefusals(plan.Changes, job)
		err = im.refusal()
	}
	plan.Applied = len(applied)
	plan.Changes = slices.Concat(applied, slices.DeleteFunc(plan.Changes, func(c *Change) bool { return c.applied }))
	return err
}
