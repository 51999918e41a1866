package views

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

const adminTimeout = time.Second // to learn whether a login is an administrator

// readable describes what roles let a login read of a subtree at one moment. A client builds its copy from separate
// requests, so the copy is right only while all that it reads has the same digest.
type readable struct {
	path   string
	digest string // is the same at every member, and ignores the rights outside the subtree

	// These notice a right that was taken away and given back, which the digest does not show.
	period  context.Context // see loginHost.currentPeriod
	session <-chan struct{} // see isAdmin; may be nil
}

// readableAt asks the host what the login may read at and below a path.
func (h *loginHost) readableAt(ctx context.Context, path string) (readable, error) {
	r := readable{path: path, period: h.currentPeriod()}
	own, err := sdk.Complete(h.Host).AwaitRights(ctx, h.who, 0)
	if err != nil {
		return r, err
	}
	// A stranger's rights show the spaces. The removal of a space hides its earlier changes, even from its owner.
	strangers, err := sdk.Complete(h.Host).AwaitRights(ctx, nil, 0)
	if err != nil {
		return r, err
	}
	sum := sha256.New()
	writeReadable(sum, own, path)
	writeReadable(sum, strangers, path)

	// An administrator also reads private nodes. A login that lacks any right is none, and needs no session.
	admin := false
	if sessions := h.sessions.Load(); sessions != nil && len(own.Subtrees) == 1 && own.At("/") == sdk.PermAll {
		ctx, cancel := context.WithTimeout(ctx, adminTimeout)
		defer cancel()
		admin, r.session, _ = isAdmin(ctx, sessions) // a login that gets no session must still get snapshots
	}
	fmt.Fprint(sum, admin)
	r.digest = fmt.Sprintf("%x", sum.Sum(nil)[:12])
	return r, nil
}

// writeReadable writes a line that says where rights allow reads at and below a path.
func writeReadable(w io.Writer, rights sdk.Rights, path string) {
	fmt.Fprint(w, rights.At(path)&sdk.PermRead != 0)
	for _, s := range rights.Subtrees {
		if sdk.Below(s.Path, path) && s.Path != path {
			fmt.Fprintf(w, "%q%t", s.Path, s.Perms&sdk.PermRead != 0)
		}
	}
	for _, k := range rights.Keys {
		fmt.Fprintf(w, "%q%q%t", k.Root, k.Span, k.Perms&sdk.PermRead != 0)
	}
	fmt.Fprintln(w)
}

// confirm returns errRightsChanged if the login may have had other rights at some time since readableAt returned r.
func (h *loginHost) confirm(ctx context.Context, r readable) error {
	now, err := h.readableAt(ctx, r.path)
	if err == nil && (now.digest != r.digest || r.period.Err() != nil || r.session != nil && now.session != r.session) {
		return errRightsChanged
	}
	return err
}

var (
	errLaterACL   = errors.New("an ACL in the subtree has changed")
	errUnfinished = errors.New("the search for a changed ACL needs more time")
)

const maxSpans = 256 // of one view

// span is a part of the change log in which a login with some rights sees no change of an ACL in a subtree.
type span struct {
	of          readable
	after, last int64
}

// checkedSpans remembers the latest searches, so that a copy that is behind does not search the same changes for each page.
type checkedSpans struct {
	mu    sync.Mutex // guards spans
	spans []span     // the least recently used is first
}

// extend joins a span with the known spans that it touches, remembers the result, and returns its end.
func (c *checkedSpans) extend(s span) (last int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.spans = slices.DeleteFunc(c.spans, func(known span) bool {
		joins := known.of == s.of && known.after <= s.last && s.after <= known.last
		if joins {
			s.after, s.last = min(s.after, known.after), max(s.last, known.last)
		}
		return joins
	})
	c.spans = append(slices.Delete(c.spans, 0, len(c.spans)/maxSpans), s)
	return s.last
}

// checkLaterACLs returns errLaterACL if an ACL at or below a path has changed after a zxid. An ACL also hides the earlier
// changes of its node, so a copy that is behind would get transactions without that node, and still show its old data.
// It returns errUnfinished before the client would give up its request.
func (w *view) checkLaterACLs(r readable, after int64) error {
	status, err := w.statusOrEnd()
	if err != nil || status.Last <= after {
		return err
	}
	ctx, cancel := context.WithTimeout(w.life, searchTime)
	defer cancel()
	found := false
	checked := span{of: r, after: after, last: after}
	want := sdk.Following{From: w.checked.extend(checked), Paths: w.Following.Paths, Kinds: []sdk.ChangeKind{sdk.ACLChanged}}
	err = treeclient.ReadLog(ctx, w.host, want, status.Last, func(txn *sdk.Transaction) bool {
		found = slices.ContainsFunc(txn.Changes, func(c sdk.Change) bool { return sdk.Below(c.Path, r.path) })
		if !found {
			checked.last = txn.Zxid
		}
		return !found && ctx.Err() == nil // a feed that need not wait may ignore ctx
	})
	switch {
	case found:
		err = errLaterACL
	case ctx.Err() != nil:
		err = cmp.Or(context.Cause(w.life), errUnfinished)
	case err == nil:
		checked.last = status.Last // ReadLog leaves out a progress mark beyond it
	}
	w.checked.extend(checked)
	return err
}
