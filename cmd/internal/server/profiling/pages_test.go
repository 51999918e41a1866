package profiling

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

const gzipped = "\x1f\x8b"

func expect(t *testing.T, pages http.Handler, page string, status int, text string) {
	t.Helper()
	got := httptest.NewRecorder()
	pages.ServeHTTP(got, httptest.NewRequestWithContext(t.Context(), http.MethodGet, serverPath+page, nil))
	if got.Code != status || !strings.Contains(got.Body.String(), text) {
		t.Errorf("%s: got %d %.100q, want %d %q", page, got.Code, got.Body, status, text)
	}
}

func TestProfilesOfTheServer(t *testing.T) {
	pages := Pages(nil)
	expect(t, pages, "heap", 200, gzipped)
	expect(t, pages, "goroutine?debug=2", 200, t.Name())
	expect(t, pages, "cmdline", 404, "are profile, heap")
	expect(t, pages, "nats/heap", 404, "no NATS process")
	for _, seconds := range []string{"0", "-1", "301", "1.5", "soon"} {
		expect(t, pages, "profile?seconds="+seconds, 400, "from 1 to 300")
	}
}

// The NATS process starts late, answers beside a long profile, ends, and starts again.
func TestProfilesOfTheNATSProcess(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ctx := networktest.Context(t)
		relay := nats.NewRelayOn(simtest.Listen(t))
		defer relay.Close()
		relay.Start(nil)
		pages := Pages(relay)
		for range 2 {
			expect(t, pages, "nats/heap", 503, "does not answer")
			life, end := context.WithCancel(ctx)
			var process, long sync.WaitGroup
			process.Go(func() { ServeNATS(life, relay.Setting()) })
			began := time.Now()
			long.Go(func() { expect(t, pages, "nats/goroutine?seconds=300", 200, gzipped) })
			synctest.Wait()
			expect(t, pages, "nats/heap", 200, gzipped)
			expect(t, pages, "nats/cmdline", 404, "are profile, heap")
			if time.Since(began) > time.Second {
				t.Error("a profile has waited for another one")
			}
			long.Wait()
			end()
			process.Wait()
		}
	})
}
