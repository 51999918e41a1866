package dirimport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// sender writes or validates a transaction. With an error, it returns the change that has caused it, or nil.
type sender func(transaction) (*Change, error)

// newJob returns a job that sends parts of a transaction, each with all guards. The sender try changes nothing.
func newJob(whole transaction, try, send sender) *batching.Job {
	changes := make([]batching.Change, len(whole.changes))
	for i, c := range whole.changes {
		changes[i] = batching.Change{
			Path: c.Path, New: c.data, Size: sizeOf(c.ops()),
			Creates: c.Do == create || c.Do == replace, Deletes: c.Do == remove || c.Do == replace, Last: c.Do == counter,
		}
		if c.node.live != nil {
			changes[i].Old = c.node.live.Data
		}
	}
	return batching.New(changes, sendByIndex(whole, try, send))
}

// sendByIndex adapts a sender to the indexes of a job.
func sendByIndex(whole transaction, try, send sender) batching.Send {
	return func(batch []int) (int, error) {
		t := transaction{guards: whole.guards}
		for _, i := range batch {
			t.changes = append(t.changes, whole.changes[i])
		}
		c, err := sendWithFallbacks(t, try, send)
		if len(batch) == 1 && errors.Is(err, batching.ErrTooLarge) {
			err = fmt.Errorf("%s, with %d bytes, is %w", t.changes[0].Name(), len(t.changes[0].data), err)
		}
		return slices.Index(t.changes, c), err
	}
}

// maxResends is how often sendWithFallbacks sends a whole transaction again to find the next directory that needs data.
const maxResends = 4

// sendWithFallbacks gives {} to the directories of which a module demands JSON, as 'grove create --parents' does.
func sendWithFallbacks(t transaction, try, send sender) (*Change, error) {
	for resends := 0; ; resends++ {
		if resends == maxResends && try != nil {
			chooseFallbacks(t, try)
		}
		c, err := send(t)
		if !batching.IsRefusal(err) || c == nil || !c.hasFallback() {
			return c, err
		}
		if c.data != nil { // the rule has another reason
			c.data = nil
			return c, err
		}
		c.data = []byte("{}")
	}
}

func (c *Change) hasFallback() bool {
	if c.node.record != nil {
		return c.Do == create && c.node.record.Implied
	}
	return c.Do != remove && c.node.source.isDir() && len(c.node.children) > 0
}

// chooseFallbacks tries each directory with only its parents. It leaves errors to the real transaction.
func chooseFallbacks(t transaction, try sender) {
	has := make(map[*Change]bool)
	for _, c := range t.changes {
		has[c] = true
		if !c.hasFallback() || c.data != nil || c.probed {
			continue
		}
		c.probed = true
		var chain []*Change
		for link := c; has[link]; link = link.parent {
			chain = append(chain, link)
		}
		slices.Reverse(chain)
		if _, err := sendWithFallbacks(transaction{changes: chain}, nil, try); err != nil && !batching.IsRefusal(err) {
			return
		}
	}
}

// findRefusals notes the changes of one transaction that rules refuse.
func (im *Import) findRefusals(t transaction, try sender) error {
	job := newJob(t, try, try)
	job.SkipRefused = im.SkipRefused
	err := job.CheckAtOnce()
	if !errors.Is(err, batching.ErrTooLarge) {
		im.noteRefusals(t.changes, job)
	}
	return err
}

func (im *Import) noteRefusals(changes []*Change, job *batching.Job) {
	im.refused, im.more = nil, job.HasMoreRefusals()
	for _, r := range job.Refusals() {
		c := changes[r.Change]
		c.Rule, c.Reason, c.refusal = r.Rule, r.Reason, r.Err
		if r.Err != nil {
			c.Reason = im.Reason(c.Path, r.Reason)
		}
		im.refused = append(im.refused, c)
	}
}

// refusedError reports the changes of a restore that rules have refused. It wraps the first refusal.
type refusedError struct {
	text  string
	cause error
}

func (e refusedError) Error() string { return e.text }
func (e refusedError) Unwrap() error { return e.cause }

func (im *Import) restoreRefusal() error {
	first, count := im.refused[0], len(im.refused)
	e := refusedError{fmt.Sprintf("%s: refused by %s: %s", first.Path, first.Rule, strings.TrimPrefix(first.Reason, first.Path+": ")), first.refusal}
	if im.more {
		e.text = fmt.Sprintf("rules refuse more than %d nodes, and %s; first: %s", count, batching.StoppedEarly, e.text)
	} else if count > 1 {
		e.text = fmt.Sprintf("rules refuse %d nodes, first: %s", count, e.text)
	}
	if im.NamesOnly {
		e.cause = sdk.CodeBadArguments
	}
	return e
}

// refusal returns the error for the changes that rules have refused, or nil.
func (im *Import) refusal() error {
	switch count := len(im.refused); {
	case count == 0:
		return nil
	case im.Restore != nil:
		return im.restoreRefusal()
	case im.more:
		return fmt.Errorf("rules refuse %s and at least %d more; %s", im.refused[0].Name(), count, batching.StoppedEarly)
	case count == 1:
		return errors.New(im.refused[0].Refusal())
	default:
		return fmt.Errorf("rules refuse %s and %d more", im.refused[0].Name(), count-1)
	}
}

// Refusal names the file, the rule that has refused it, and the reason.
func (c *Change) Refusal() string {
	return fmt.Sprintf("%s: refused by %s: %s", c.Name(), c.Rule, c.Reason)
}

// judge lets the server validate the changes, and reports whether they need several transactions.
func (im *Import) judge(ctx context.Context, plan *Plan, whole transaction) (split bool, err error) {
	if size := whole.size(); size > wire.HighestFrameLimit || im.splitsAtOnce(size) {
		err = errBeyondAnyLimit
	} else {
		err = im.findRefusals(whole, func(t transaction) (*Change, error) { return im.send(ctx, t, true) })
	}
	if !errors.Is(err, batching.ErrTooLarge) {
		return false, err
	}
	tryPart := func(t transaction) (*Change, error) {
		c, err := im.send(ctx, t, true)
		lacksParents := errors.Is(err, sdk.CodeTooLarge) && len(t.changes) == 1 && t.changes[0].parent != nil
		if lacksParents || errors.Is(err, ErrChangedMeanwhile) { // the part may need an earlier part
			return nil, nil
		}
		return c, err
	}
	if im.moves() {
		return false, fmt.Errorf("the move is %w; stop the clients of the subtree, and use 'grove cp -r --split' and 'grove delete -r'", err)
	}
	if im.Split || im.SkipRefused {
		return true, im.judgeParts(plan, tryPart)
	}
	largest := slices.MaxFunc(whole.changes, func(a, b *Change) int { return len(a.data) - len(b.data) })
	if alone := newJob(transaction{changes: []*Change{largest}}, tryPart, tryPart).CheckAtOnce(); errors.Is(alone, batching.ErrTooLarge) {
		return false, alone
	}
	return false, fmt.Errorf("the change is %w; --split allows several transactions", err)
}

// judgeParts notes all changes that rules refuse, and validates small transactions to find them.
func (im *Import) judgeParts(plan *Plan, try sender) (err error) {
	job := newJob(transaction{changes: plan.Changes}, try, try)
	check := job.Check
	if im.Restore != nil { // it may have a million nodes, whose references take long to guess
		check = job.CheckInOrder
	}
	if plan.Untried, err = check(); err == nil {
		im.noteRefusals(plan.Changes, job)
	}
	return err
}
