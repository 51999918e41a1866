package plugins

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// inner is a frontend that reports its settings as its address, and panics if they say so.
type inner struct {
	mu       sync.Mutex
	settings string
	refusal  error // of a feed, which is not granted
}

func (*inner) Name() string { return "inner" }

func (f *inner) Configure(settings []byte) error { return f.Reconfigure(settings) }

func (f *inner) Reconfigure(settings []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if string(settings) == "bad" {
		return errors.New("bad settings")
	}
	f.settings = string(settings)
	return nil
}

func (f *inner) Ready() (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.settings, nil
}

func (f *inner) Serve(ctx context.Context, host sdk.Host) error {
	if settings, _ := f.Ready(); settings == "panic" {
		panic("a bug")
	}
	_, f.refusal = host.Follow(ctx, sdk.Following{})
	<-ctx.Done()
	return nil
}

func TestABuiltinFrontendIsSupervisedLikeAProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lives []*inner
		spec := Spec{Name: "inner", Settings: []byte("first"), Builtin: func(*slog.Logger) sdk.Frontend {
			lives = append(lives, new(inner))
			return lives[len(lives)-1]
		}}
		s := New(quiet, nil)
		go func() { _ = s.Run(t.Context(), sdk.UnimplementedHost{}, []Spec{spec}) }()
		expect := func(err error, want string) {
			t.Helper()
			synctest.Wait()
			state := s.Status()[0]
			if got := fmt.Sprintf("%v: %s at %q, life %d: %s", err, state.State, state.Where, len(lives), state.LastError); got != want {
				t.Fatalf("got  %s\nwant %s", got, want)
			}
		}
		expect(nil, `<nil>: running at "first", life 1: `)
		if !errors.Is(lives[0].refusal, sdk.CodeNoAuth) {
			t.Errorf("a feed without a grant gives %v", lives[0].refusal)
		}
		_, err := s.Reload([]Spec{spec})
		expect(err, `<nil>: running at "first", life 1: `)
		expect(s.Reconfigure(t.Context(), "inner", []byte("second")), `<nil>: running at "second", life 1: `)
		expect(s.Reconfigure(t.Context(), "inner", []byte("bad")), `config: bad settings: running at "second", life 1: `)
		expect(s.Restart("inner"), `<nil>: running at "second", life 2: `)

		_ = s.Reconfigure(t.Context(), "inner", []byte("panic"))
		expect(s.Restart("inner"), `inner has not started: plugin inner: panic: a bug: waiting at "", life 3: plugin inner: panic: a bug`)
		err = s.Reconfigure(t.Context(), "inner", []byte("third"))
		time.Sleep(time.Second)
		expect(err, `<nil>: running at "third", life 4: plugin inner: panic: a bug`)
	})
}

// lockTaker creates an ephemeral node, reports the result, and panics.
type lockTaker struct {
	report func(context.Context, error)
}

func (lockTaker) Name() string { return "taker" }

func (f lockTaker) Serve(ctx context.Context, host sdk.Host) error {
	session, err := host.Open(ctx, sdk.Login{Timeout: 5 * time.Second})
	if err != nil {
		return err
	}
	_, err = sdk.NewCaller(session).Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/lock", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
	f.report(ctx, err)
	panic("a bug")
}

func TestACrashedBuiltinFrontendLosesItsContextAndItsLock(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var last context.Context
		holders := 0
		taker := lockTaker{func(life context.Context, err error) {
			if last != nil && last.Err() == nil {
				t.Error("the context of the crashed frontend has not ended")
			}
			last = life
			if err == nil {
				holders++
			}
		}}
		spec := Spec{Name: "taker", Grant: grant(t, "write"), Builtin: func(*slog.Logger) sdk.Frontend { return taker }}
		err := New(quiet, nil).Run(ctx, r.node, []Spec{spec})
		if err != nil || holders < 2 {
			t.Errorf("%d frontends have had the lock, and Run returns %v", holders, err)
		}
	})
}
