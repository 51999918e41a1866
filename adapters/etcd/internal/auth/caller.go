package auth

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/adapters/internal/bylogin"
	"github.com/grove-coordination/grove/sdk"
)

// errEnded ends the streams of a login. Clients reconnect after Unavailable, and so outlast a token that has only expired.
var errEnded = status.Error(codes.Unavailable, "etcdserver: the login has ended; authenticate again")

// Caller is all clients with the same token or certificate, or those with neither.
type Caller struct {
	guard     *Guard
	proved    []sdk.Identity                 // by the token or the certificate
	sessions  *store.Sessions                // nil without a login
	alone     *store.Sessions                // without the frontend's identity; see currentSessions
	byAccount bool                           // only its login has let it in; see actsAlone
	byToken   bool                           // otherwise the client may have a password that it has not needed yet
	nameless  bool                           // its certificate has no common name, and so names none of etcd's users
	refusal   error                          // of an unknown client, which has no rights; see enterAsStranger
	entry     *bylogin.Entry[login, *Caller] // nil without a login
	life      context.Context                // ends with the login
	end       context.CancelFunc
	user      string          // against whose limits its calls count; "" for none
	logged    *rate.Sometimes // limits its refusals in the log
	rights    atomic.Pointer[Rights]
	asOf      atomic.Uint64 // the rights are at least as new as this sdk.KeyStatus.Accounts
	catching  sync.Mutex    // held while a call of CatchUp asks the server; taken before turn

	turn    sync.Mutex    // guards replace, and lets one refresh run at a time
	replace chan struct{} // is Replaced of the rights
}

type callerKey struct{}

// CallerOf returns the caller of a call that has passed the guard.
func CallerOf(ctx context.Context) *Caller { return ctx.Value(callerKey{}).(*Caller) }

// Rights returns what the caller may do now.
func (c *Caller) Rights() *Rights { return c.rights.Load() }

// Check returns etcd's error unless the rights pass a test. Before it refuses, it looks for rights that another member has
// just granted.
func (c *Caller) Check(ctx context.Context, test func(*Rights) bool) error {
	if test(c.Rights()) {
		return nil
	}
	if c.refusal != nil {
		return c.refusal
	}
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	err := c.guard.store.Barrier(ctx)
	if err == nil {
		err = store.Failure(c.refresh(ctx))
	}
	if err != nil || test(c.Rights()) {
		return err
	}
	return c.Denial()
}

// CatchUp makes the rights at least as new as the keys, and fails if the login has ended. Call it between reading keys and
// showing them: a read can show a change before follow hears of the revocation that precedes it.
func (c *Caller) CatchUp(ctx context.Context) error {
	if c.life.Err() != nil {
		return errEnded
	}
	status, err := c.guard.store.Status(ctx)
	if err != nil || c.asOf.Load() >= status.Accounts {
		return store.Failure(err)
	}
	c.catching.Lock()
	defer c.catching.Unlock()
	if c.asOf.Load() >= status.Accounts { // another call has asked meanwhile
		return nil
	}
	if err = c.refresh(ctx); err == nil {
		c.asOf.Store(status.Accounts)
	} else if errors.Is(err, sdk.ErrRevoked) {
		return errEnded
	}
	return store.Failure(err)
}

// Denial returns etcd's error for a missing right. Where roles apply, it makes a client without a login authenticate.
func (c *Caller) Denial() error {
	if c.refusal != nil {
		return c.refusal
	}
	if (c.proved == nil || c.nameless) && c.Rights().Limited() {
		return rpctypes.ErrGRPCUserEmpty
	}
	return rpctypes.ErrGRPCPermissionDenied
}

// OwnsLeases reports whether the caller's leases belong to it alone. With a space, those of Grove's own accounts do.
func (c *Caller) OwnsLeases() bool {
	return c.proved != nil && (c.byAccount || c.guard.anonymous.Rights().Limited()) && !c.isUserOfKeys() && !c.Rights().ofKeys
}

func (c *Caller) isUserOfKeys() bool { return c.proved[0].Scheme == sdk.SchemeKeys }

// LeaseACL returns the ACL for a new lease, or nil for one that all of etcd's clients may use.
func (c *Caller) LeaseACL() []sdk.ACL {
	if !c.OwnsLeases() {
		return nil
	}
	return []sdk.ACL{{Perms: sdk.PermWrite, Identity: c.proved[0]}}
}

// actsAlone reports whether the caller lacks the frontend's identity. The ACL of a private root names only that, and so
// stands for all who may connect. An account that only its login has let in gets it only where roles protect all keys.
func (c *Caller) actsAlone() bool { return c.byAccount && !c.guard.RootInSpace() }

// Identities returns the identities with which the caller acts now.
func (c *Caller) Identities() []sdk.Identity {
	if c.actsAlone() || c.proved == nil && c.guard.store.AdmitsAll {
		return c.proved
	}
	return c.withFrontend()
}

func (c *Caller) withFrontend() []sdk.Identity { return slices.Concat(c.guard.store.Common, c.proved) }

// currentSessions returns the sessions that have those identities. If the port admits all clients, they share their leases
// through the frontend's identity, unless the root is private: then the leases are those of private keys.
func (c *Caller) currentSessions(ctx context.Context) (*store.Sessions, error) {
	if c.actsAlone() {
		return c.alone, nil
	}
	if c.guard.store.AdmitsAll && !c.guard.RootInSpace() {
		if root, err := c.guard.store.Status(ctx); err != nil || store.ShutsOutAnonymous(root.ACL) {
			return c.alone, store.Failure(err)
		}
	}
	return c.sessions, nil
}

// refresh asks the server for the rights.
func (c *Caller) refresh(ctx context.Context) error {
	if c.refusal != nil {
		return c.refusal
	}
	c.turn.Lock()
	defer c.turn.Unlock()
	now, err := c.guard.host.AwaitRights(ctx, c.withFrontend(), 0)
	if old := c.Rights(); err != nil || old != nil && old.Version == now.Version {
		return err
	}
	if c.guard.listed != nil && c.proved != nil && c.isUserOfKeys() && len(now.Keys) == 0 { // as after auth disable
		now.Subtrees = []sdk.SubtreePerm{{Path: "/"}}
	}
	rights, replaced := newRights(c.guard.store.Root, now), c.replace
	c.replace = make(chan struct{})
	rights.Replaced, rights.admitted = c.replace, rights.admitted || c.proved != nil
	c.rights.Store(rights)
	if replaced != nil {
		close(replaced)
	}
	return nil
}

// follow keeps the rights up to date until the login ends.
func (c *Caller) follow() {
	defer c.end()
	for c.life.Err() == nil {
		known := c.Rights()
		ctx, stop := context.WithCancel(c.life)
		go func() { // ends with this round
			select {
			case <-known.Replaced:
				stop()
			case <-ctx.Done():
			}
		}()
		_, err := c.guard.host.AwaitRights(ctx, c.withFrontend(), known.Version)
		if err == nil || ctx.Err() != nil || errors.Is(err, sdk.ErrRevoked) { // a new account revokes its name once
			err = c.refresh(c.life)
		}
		stop()
		if err != nil {
			return
		}
	}
}

// whileAllowed returns a context for a call that waits. It ends with the login, and when the request is no longer allowed.
func (c *Caller) whileAllowed(ctx context.Context) (_ context.Context, follow func(request any), stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	release := context.AfterFunc(c.life, func() { cancel(errEnded) })
	follow = func(request any) {
		for rights := c.Rights(); rights.allowRequest(request); rights = c.Rights() {
			select {
			case <-rights.Replaced:
			case <-ctx.Done():
				return
			}
		}
		cancel(c.Denial())
	}
	return ctx, follow, func() { release(); cancel(nil) }
}
