package views

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"time"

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
	own, err := h.Host.AwaitRights(ctx, h.who, 0)
	if err != nil {
		return r, err
	}
	// A stranger's rights show the spaces. The removal of a space hides its earlier changes, even from its owner.
	strangers := own
	if h.who != nil {
		strangers, err = h.Host.AwaitRights(ctx, nil, 0)
	}
	if err != nil {
		return r, err
	}
	sum := sha256.New()
	writeReadable(sum, own, path)
	writeReadable(sum, strangers, path)

	// An administrator also reads private nodes. A login that lacks any right is none, and needs no session.
	sessions := h.sessions.Load()
	admin := sessions == nil && own.Admin
	if sessions != nil && len(own.Subtrees) == 1 && own.At("/") == sdk.PermAll {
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
