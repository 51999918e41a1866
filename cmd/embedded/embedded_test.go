package embedded_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/embedded"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// small returns a server without NATS, which can run on virtual time. There a goroutine that is left fails the test.
func small(t *testing.T, more map[string]any, frontends ...embedded.Frontend) embedded.Config {
	const free = "127.0.0.1:0"
	settings := map[string]any{
		"data.dir": t.TempDir(), "nats.enabled": false,
		"listen.zookeeper": free, "listen.http": free, "listen.admin": free, "listen.peer": free,
	}
	maps.Copy(settings, more)
	return embedded.Config{Settings: settings, Frontends: frontends}
}

func start(t *testing.T, config embedded.Config) *embedded.Server {
	t.Helper()
	ctx, cancel := context.WithCancel(networktest.Context(t))
	defer cancel() // the server outlives it
	server, err := embedded.Start(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { expect(t, server.Close(), "") })
	return server
}

// expect demands an error of one line that contains want, or none if want is empty.
func expect(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n")) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

type serveFunc func(context.Context, sdk.Host) error

func (serveFunc) Name() string { return "own" }

func (f serveFunc) Serve(ctx context.Context, host sdk.Host) error { return f(ctx, host) }

func own(name string, f sdk.Frontend, grant ...string) embedded.Frontend {
	return embedded.Frontend{Name: name, Grant: grant, New: func(*slog.Logger) sdk.Frontend { return f }}
}

type neverReady struct{ serveFunc }

func (neverReady) Ready() (string, error) { return "", errors.New("warming up") }

func create(ctx context.Context, host sdk.Host, path string) error {
	session, err := host.Open(ctx, sdk.Login{Timeout: time.Minute})
	if err != nil {
		return err
	}
	caller := sdk.NewCaller(session)
	defer caller.Close(ctx)
	_, err = caller.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()})
	return err
}

func TestFailedStartNamesTheCause(t *testing.T) {
	idle := serveFunc(func(ctx context.Context, _ sdk.Host) error { <-ctx.Done(); return nil })
	broken := neverReady{func(context.Context, sdk.Host) error { return errors.New("no licence") }}
	for want, c := range map[string]embedded.Config{
		"data.dri (Settings)":                           {Settings: map[string]any{"data.dri": "x"}},
		"the key is set twice":                          {Settings: map[string]any{"nats": map[string]bool{"enabled": false}}},
		"cannot marshal":                                {Settings: map[string]any{"node.id": os.Getpid}},
		"the name of a built-in frontend":               {Frontends: []embedded.Frontend{own("etcd", idle)}},
		"has the same name":                             {Frontends: []embedded.Frontend{own("a", idle), own("a", idle)}},
		"a: grant":                                      {Frontends: []embedded.Frontend{own("a", idle, "everything")}},
		"a: New is missing":                             {Frontends: []embedded.Frontend{{Name: "a"}}},
		"frontend a does not start: no licence":         {Frontends: []embedded.Frontend{own("a", broken)}},
		"waiting for frontend a (starting: warming up)": {Frontends: []embedded.Frontend{own("a", neverReady{idle})}},
	} {
		t.Run(want, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(networktest.Context(t), 5*time.Second)
				defer cancel()
				_, err := embedded.Start(ctx, small(t, c.Settings, c.Frontends...))
				expect(t, err, want)
			})
		})
	}
}

func TestTwoServersIgnoreTheProcessAndLeaveItsCollectorAlone(t *testing.T) {
	t.Setenv("GROVE_NO_SUCH_KEY", "1")
	t.Chdir(t.TempDir())
	expect(t, os.WriteFile("koanf.yaml", []byte("another: program"), 0o600), "")
	defer runtime.KeepAlive(make([]byte, 64<<20)) // for such a heap, "grove serve" lowers the percent
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(123))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	simtest.Run(t, func(t *testing.T) {
		for range 2 {
			server := start(t, small(t, map[string]any{"memory.limit": "1GiB", "session.max_timeout": time.Minute}))
			expect(t, create(t.Context(), server.Host(), "/once"), "")
		}
		time.Sleep(2 * time.Second)
	})
	if percent, limit := debug.SetGCPercent(123), debug.SetMemoryLimit(-1); percent != 123 || limit != math.MaxInt64 {
		t.Errorf("the collector has %d %% and a limit of %d", percent, limit)
	}
}

func TestOwnFrontendKeepsItsGrantThroughAReload(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var life context.Context
		hosts := make(chan sdk.Host, 1)
		config := small(t, nil, own("a", serveFunc(func(ctx context.Context, host sdk.Host) error {
			life = ctx
			hosts <- host
			<-ctx.Done()
			return nil
		}), "write:/mine"))
		config.File = filepath.Join(t.TempDir(), "koanf.yaml")
		write := func(text string) { expect(t, os.WriteFile(config.File, []byte(text), 0o600), "") }
		write("listen: {peer: overridden}")
		server, host := start(t, config), <-hosts

		write("log: {level: loud}")
		expect(t, server.Reload(), "log.level")
		write("log: {level: debug}")
		expect(t, server.Reload(), "")
		expect(t, life.Err(), "")
		expect(t, create(life, host, "/mine"), "")
		err := create(life, host, "/other")
		if !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("a write beyond the grant: %v", err)
		}
		expect(t, err, "the frontend lacks the grant write:/other")

		expect(t, server.Close(), "")
		<-server.Done()
		expect(t, server.Reload(), "the server has stopped")
	})
}
