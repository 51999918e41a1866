package subtree

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// withoutDeleteTree is a session of a server that has neither getNode nor deleteTree.
type withoutDeleteTree struct{ Session }

func (s withoutDeleteTree) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Kind == sdk.OpGetNode || op.Kind == sdk.OpDeleteTree {
		return sdk.Result{}, sdk.CodeUnimplemented
	}
	return s.Session.Do(ctx, op)
}

// Both ways to delete at once leave all nodes if one may not be deleted, and survive a lost reply.
func TestDeleteIsAllOrNothing(t *testing.T) {
	for kind, remove := range map[sdk.OpKind]func(scene) error{
		sdk.OpDeleteTree: func(s scene) error { return DeleteAtOnce(s.t.Context(), s.client, "/app") },
		sdk.OpMulti:      func(s scene) error { return DeleteAtOnce(s.t.Context(), withoutDeleteTree{s.client}, "/app") },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := start(t)
			for _, path := range []string{"/app", "/app/a", "/app/a/deep", "/app/kept", "/app/kept/b", "/app/z"} {
				s.create(path, sdk.ModePersistent, nil)
			}
			allow := func(perms sdk.Perm) {
				if _, err := s.client.SetACL(t.Context(), "/app/kept", []sdk.ACL{{Perms: perms, Identity: sdk.Anyone}}, sdk.AnyVersion); err != nil {
					t.Fatal(err)
				}
			}
			allow(sdk.PermAll &^ sdk.PermDelete)
			err := remove(s)
			if left, _ := ListTree(t.Context(), s.client, "/app"); !errors.Is(err, sdk.CodeNoAuth) || len(left) != 6 {
				t.Fatalf("%v: %v, and %v are left", kind, err, left)
			}
			allow(sdk.PermAll)
			lost := false
			s.server.Intercept("a", func(sent sdk.OpKind) clienttest.Fault {
				if sent != kind || lost {
					return clienttest.NoFault
				}
				lost = true
				return clienttest.LoseReply
			})
			if err := remove(s); err != nil || !lost || s.node("/app") != nil {
				t.Errorf("%v: %v; a reply was lost: %v", kind, err, lost)
			}
		})
	}
}

func TestSubtreeTooLargeForAMulti(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		s.create("/app", sdk.ModePersistent, nil)
		const children = maxDeleteBytes >> 10
		for i := range children {
			s.create(fmt.Sprint("/app/", strings.Repeat("x", 1<<10), i), sdk.ModePersistent, nil)
		}
		if err := s.deleteByMulti(t.Context(), "/app"); !errors.Is(err, ErrNotAtOnce) {
			t.Fatal(err)
		}
		if deleted, err := DeleteTree(t.Context(), s.client, "/app"); deleted != children+1 || err != nil {
			t.Errorf("%d deleted, %v", deleted, err)
		}
	})
}

func TestSubtreeForWhichARuleReadsTooMuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		time.Sleep(time.Minute) // the feature level rises
		for _, path := range []string{"/grove", "/grove/validators", "/app"} {
			s.create(path, sdk.ModePersistent, nil)
		}
		for i := range 101 {
			s.create(fmt.Sprint("/app/", i), sdk.ModePersistent, nil)
		}
		const rule = `{"paths": ["/app/*"], "cel": "'0123456789'.split('').all(a, '0123456789'.split('').all(b, !before.has('/locks' + path + '/' + a + b)))"}`
		if _, err := s.client.Create(t.Context(), "/grove/validators/r", []byte(rule), sdk.ModePersistent, nil); err != nil {
			t.Fatal(err)
		}
		for _, c := range []Session{s.client, withoutDeleteTree{s.client}} {
			if err := DeleteAtOnce(t.Context(), c, "/app"); !errors.Is(err, ErrNotAtOnce) {
				t.Errorf("%T: %v", c, err)
			}
		}
		if deleted, err := DeleteTree(t.Context(), s.client, "/app"); deleted != 102 || err != nil {
			t.Errorf("%d deleted, %v", deleted, err)
		}
		if err := DeleteAtOnce(t.Context(), s.client, "/grove/validators/r"); err != nil {
			t.Errorf("the rule stays: %v", err)
		}
	})
}

// refusing is a session whose deletes of subtrees end with an error.
type refusing struct {
	Session
	err error
}

func (s refusing) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Kind == sdk.OpDeleteTree {
		return sdk.Result{}, s.err
	}
	return s.Session.Do(ctx, op)
}

func TestOnlyALimitSplitsADelete(t *testing.T) {
	because := func(reason string) error { return &sdk.Refusal{Code: sdk.CodeBadArguments, Reason: reason} }
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		for _, test := range []struct {
			err    error
			splits bool
		}{
			{sdk.CodeTooLarge, true},
			{sdk.CodeOperationTimeout, true},
			{because("the transaction is too large for the rule: split it (a cause)"), true},
			{because(`validator failed: validator "r": fuel exhausted: 10000000`), true},
			{because(`validator failed: validator "r": write is too large for the module`), true},
			{because(`validator failed: validator "r": module trapped: unreachable, after a panic, perhaps for lack of memory`), true},
			{because(`validator failed: validator "r": module trapped: unreachable, after a panic`), false},
			{because("/app/tank: fuel exhausted"), false},
			{fmt.Errorf("%w: %w", sdk.CodeOperationTimeout, client.ErrUnknownOutcome), false},
			{context.DeadlineExceeded, false},
		} {
			if err := DeleteAtOnce(t.Context(), refusing{s.client, test.err}, "/app"); errors.Is(err, ErrNotAtOnce) != test.splits {
				t.Errorf("%v becomes %v", test.err, err)
			}
		}
	})
}
