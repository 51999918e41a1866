package core

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// FirstAdmin is the account that a cluster gets first; see Config.FirstAdmin.
type FirstAdmin struct {
	Name string `json:"name"`
	access.Password
}

// firstAdminAdder implements Config.FirstAdmin. It acts before a server opens a session, and before it checks a password of
// that name. All members may do so at once, because Apply accepts only the first account.
type firstAdminAdder struct {
	admin   *FirstAdmin
	store   *store.Store
	log     *lateLog
	control *control.Controller
	logger  *slog.Logger

	turn chan struct{} // has capacity one, and holds a token while a goroutine adds the account
}

// ensure returns nil if the cluster has had an account, or cannot have one yet. A nil firstAdminAdder does nothing.
func (f *firstAdminAdder) ensure(ctx context.Context) error {
	if f == nil || !f.isDue() {
		return nil
	}
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	f.log.CatchUp(true)
	if !f.isDue() {
		return nil
	}
	return f.add(ctx)
}

// ensureFor calls ensure if user is the name of the first administrator.
func (f *firstAdminAdder) ensureFor(ctx context.Context, user string) error {
	if f == nil || user != f.admin.Name {
		return nil
	}
	return f.ensure(ctx)
}

// isDue reports whether the cluster has never had an account. While it follows an ensemble, it cannot get one.
func (f *firstAdminAdder) isDue() bool {
	return store.Get(f.store, func(s *fsm.State) bool { return !s.Accounts.HadAccounts && s.Migration.Refusal() == nil })
}

func (f *firstAdminAdder) add(ctx context.Context) error {
	by := sdk.Operator{Identities: []sdk.Identity{{Scheme: "server", ID: "auth.first_admin"}, sdk.Super}}
	reply := f.control.Access(ctx, by, control.AccessRequest{Request: access.Request{
		Do: access.AddAccount, Name: f.admin.Name, Password: &f.admin.Password, Roles: []string{access.AdminRole}, First: true,
	}}).Reply
	switch reply.Code {
	case sdk.OK:
		f.logger.Info("the cluster has its first administrator", "account", f.admin.Name)
	case sdk.CodeNodeExists: // another member was faster
	default:
		return fmt.Errorf("%w: it could not add the first administrator: %s", sdk.ErrNotServing, reply.Error)
	}
	return nil
}
