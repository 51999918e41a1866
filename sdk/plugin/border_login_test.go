package plugin

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// accountsCore has one user, whose rights change once.
type accountsCore struct {
	fakeCore
	refusal error
	changed chan struct{}
	waiting atomic.Int64
}

var newRights = sdk.Rights{
	Version: 3, Admin: true, SpaceRemoved: 7, Changes: 9,
	Subtrees: []sdk.SubtreePerm{{Path: "/", Perms: sdk.PermAll}, {Path: "/team", Perms: sdk.PermRead}},
}

func (c *accountsCore) LogIn(_ context.Context, given sdk.Credentials) ([]sdk.Identity, error) {
	return []sdk.Identity{{Scheme: "given", ID: fmt.Sprint(given)}}, c.refusal
}

func (c *accountsCore) AwaitRights(ctx context.Context, _ []sdk.Identity, _ uint64) (sdk.Rights, error) {
	c.waiting.Add(1)
	defer c.waiting.Add(-1)
	select {
	case <-c.changed:
		return newRights, nil
	case <-ctx.Done():
		return sdk.Rights{}, ctx.Err()
	}
}

func TestLoginCrossesWithItsErrors(t *testing.T) {
	given := sdk.Credentials{User: "al\xffice", Secret: "secret", Frontend: gateName, Address: "192.0.2.1", AccountsOnly: true}
	for _, refusal := range []error{nil, sdk.ErrWrongLogin, sdk.ErrTooManyLogins, sdk.ErrNoAccount, sdk.ErrRevoked, sdk.ErrNotServing} {
		host, _ := connect(t, &accountsCore{refusal: refusal})
		who, err := sdk.LogIn(t.Context(), host, given)
		if !errors.Is(err, refusal) || (who == nil) != (err != nil) || err == nil && who[0].ID != fmt.Sprint(given) {
			t.Errorf("%v, %v; want the error %v", who, err, refusal)
		}
	}
}

// Clients with the same login share one request, which ends with the last of them.
func TestManyClientsAwaitTheirRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &accountsCore{changed: make(chan struct{})}
		host, cut := connect(t, core)
		defer cut()
		leaving, leave := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		await := func(ctx context.Context, user int) {
			clients.Go(func() {
				rights, err := host.AwaitRights(ctx, []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: fmt.Sprint(user)}}, 1)
				if !errors.Is(err, ctx.Err()) || err == nil && !reflect.DeepEqual(rights, newRights) {
					t.Errorf("%v, %v", rights, err)
				}
			})
		}
		for user := range 100 {
			await(leaving, user)
			await(t.Context(), 0)
		}
		if synctest.Wait(); core.waiting.Load() != 100 {
			t.Errorf("100 users have %d requests", core.waiting.Load())
		}
		leave()
		if synctest.Wait(); core.waiting.Load() != 1 {
			t.Errorf("the last user has %d requests", core.waiting.Load())
		}
		close(core.changed)
		clients.Wait()
	})
}

func TestOlderServerGivesAClearError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := newRemote(t.Context(), newLink(nil))
		var err error
		go func() { _, err = host.LogIn(t.Context(), sdk.Credentials{User: "alice", AccountsOnly: true}) }()
		synctest.Wait()
		_ = host.handle(delivery{id: 1, frame: &pluginpb.Frame{Body: &pluginpb.Frame_Status{Status: &pluginpb.Status{Serving: true}}}})
		if synctest.Wait(); !errors.Is(err, errOldServer) || !errors.Is(err, sdk.ErrNoAccount) {
			t.Error(err)
		}
	})
}
