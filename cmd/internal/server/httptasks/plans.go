package httptasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/rollback"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// Copy implements http.Subtrees.
func (Subtrees) Copy(ctx context.Context, c http.Caller, from, to string, options http.WriteOptions) (*http.Plan, error) {
	if err := cmp.Or(dirimport.CheckRoot(from), dirimport.CheckRoot(to)); err != nil {
		return nil, err
	}
	im := newImport(options.PlanOptions)
	im.Client = &lister{session: session{caller: c}, limit: 2 * maxNodes} // of the source and the destination
	im.Copy = &dirimport.Copy{From: from, Recursive: true, Move: options.Move, AllowNewReaders: options.AllowNewReaders}
	im.Copy.Parents = options.Parents
	im.Root, im.OnlyNew, im.Delete = to, !options.Overwrite && !options.Move, options.Delete
	plan, err := im.Run(ctx)
	return answer(plan, im.DryRun, err)
}

// Revert implements http.Subtrees.
func (Subtrees) Revert(ctx context.Context, c http.Caller, wanted *http.Reverting) (*http.Plan, error) {
	point := core.ChangedRequest{Path: wanted.Path, After: int64(cmp.Or(wanted.To, wanted.Zxid-1)), Until: int64(wanted.Zxid)}
	r, err := rollback.Prepare(ctx, &session{caller: c}, point)
	if err != nil {
		return answer(nil, wanted.DryRun, err)
	}
	partial := r.CheckWhole(wanted.Partial)
	if partial != nil && !wanted.DryRun {
		return answer(nil, false, partial)
	}
	if err := r.Refusal(wanted.AllowNewReaders, protection.AllowFlag); err != nil {
		return answer(nil, wanted.DryRun, err)
	}
	plan, err := r.Write(ctx, newImport(wanted.PlanOptions))
	plan.Notices = slices.Concat(r.Exposed, r.Warnings)
	shown, err := answer(plan, wanted.DryRun, err)
	if err != nil || r.LeftOut == nil {
		return shown, err
	}
	if partial != nil {
		shown.Problem = reworded{partial}.Error()
	}
	shown.LeftOut = &http.LeftOut{Changes: []http.NodeChange{}, Omitted: r.LeftOut.Omitted, Hidden: r.LeftOut.Hidden, Root: r.LeftOut.Root}
	for _, change := range r.LeftOut.Changes {
		shown.LeftOut.Changes = append(shown.LeftOut.Changes, http.NodeChange(change))
	}
	return shown, nil
}

// Transactions implements http.Subtrees.
func (Subtrees) Transactions(ctx context.Context, c http.Caller, path string, until int64, limit int) (*http.Transactions, error) {
	reply, err := rollback.Transactions(ctx, &session{caller: c}, path, until, limit)
	listed := &http.Transactions{Transactions: []http.Transaction{}, More: reply.More, Truncated: reply.Truncated, Hidden: reply.Hidden}
	for _, t := range reply.Transactions {
		changes := make([]http.NodeChange, len(t.Changes))
		for i, change := range t.Changes {
			changes[i] = http.NodeChange(change)
		}
		listed.Transactions = append(listed.Transactions, http.Transaction{
			Zxid: t.Zxid, Time: t.Time, Who: t.Who, Note: http.Note(t.Note), Changes: changes, Omitted: t.Omitted,
		})
	}
	return listed, explain(err)
}

// newImport returns the options with which a task writes. The operations of the largest file have about twice its size.
func newImport(options http.PlanOptions) *dirimport.Import {
	im := &dirimport.Import{DryRun: options.DryRun, Split: options.Split, NoDiffs: true, MaxBytes: 2 * http.MaxFile}
	if options.Fingerprint != nil {
		im.Reviewed = cmp.Or(*options.Fingerprint, "none")
	}
	return im
}

// inOptions replaces the flags in a message with the options of the API.
var inOptions = strings.NewReplacer(protection.AllowFlag, "the option allow_new_readers", "--delete", "the option delete",
	"--overwrite", "the option overwrite",
	"; --parents creates the missing parents", "", "--split allows", "the option split allows",
	rollback.PartialFlag, "the option partial")

// answer converts the outcome of a plan. A dry run answers with the plan even if the server would refuse it.
func answer(plan *dirimport.Plan, dryRun bool, err error) (*http.Plan, error) {
	_, unreviewed := errors.AsType[*subtree.PlanChangedError](err)
	fails := plan == nil || !dryRun || unreviewed || errors.Is(err, subtree.ErrTooLarge)
	switch {
	case err == nil:
	case errors.Is(err, dirimport.ErrChangedMeanwhile):
		err = codedError{err, sdk.CodeBadVersion}
	case errors.Is(err, batching.ErrTooLarge):
		err = codedError{reworded{err}, sdk.CodeTooLarge}
	default:
		err = reworded{explain(err)}
	}
	if err != nil && plan != nil && plan.Applied > 0 {
		err = fmt.Errorf("%d of %d changes are made: %w", plan.Applied, len(plan.Changes), err)
	}
	if err != nil && fails {
		return nil, err
	}
	shown := &http.Plan{Steps: make([]http.Step, len(plan.Changes)), Fingerprint: plan.ID, Warnings: plan.Notices}
	room := maxCompared
	for i, c := range plan.Changes {
		shown.Steps[i] = http.Step{Do: c.Do, Path: c.Path, Note: c.Explain()}
		if c.Rule != "" {
			shown.Steps[i].Note = "refused by " + c.Rule + ": " + c.Reason
		}
		if before, after, overwrites := c.Overwrites(); overwrites && dryRun {
			room -= compare(&shown.Steps[i], before, after, room)
		}
	}
	if err != nil {
		shown.Problem = err.Error()
	}
	if plan.Untried > 0 {
		shown.Warnings = append(shown.Warnings, fmt.Sprintf("changes that the server cannot judge before it has made others: %d", plan.Untried))
	}
	return shown, nil
}

// reworded names options instead of flags in the message of an error.
type reworded struct{ cause error }

func (e reworded) Error() string { return inOptions.Replace(e.cause.Error()) }
func (e reworded) Unwrap() error { return e.cause }
