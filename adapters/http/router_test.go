package http

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// TestRoutesAreDescribed: the server answers exactly the addresses and methods that openapi.json has.
func TestRoutesAreDescribed(t *testing.T) {
	var d struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal(description, &d); err != nil {
		t.Fatal(err)
	}
	var described, served []string
	for path, methods := range d.Paths {
		for method := range methods {
			described = append(described, strings.ToUpper(method)+" "+path)
		}
	}
	for _, route := range newRouter(&Config{}, nil, nil, t.Context(), new(sdk.OutageSignal)).routes {
		served = append(served, route.address)
	}
	slices.Sort(described)
	slices.Sort(served)
	if !slices.Equal(described, served) {
		t.Errorf("served are\n%s\nand described are\n%s", strings.Join(served, "\n"), strings.Join(described, "\n"))
	}
}

// endless is a Subtrees whose export of /endless ends only with its context.
type endless struct{ Subtrees }

func (endless) Export(ctx context.Context, _ Caller, options ExportOptions) (*Exported, error) {
	if options.Path == "/endless" {
		<-ctx.Done()
	}
	return &Exported{}, ctx.Err()
}

// TestTurns: however many slow requests a caller sends, another caller waits for one of them, which has a timeout.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newRouter(new(Config{Subtrees: endless{}}.withDefaults()), slog.Default(), sdk.UnimplementedHost{}, t.Context(), new(sdk.OutageSignal))
		export := func(user, path string) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost/v1/export?sync=false&path="+path, nil)
			r.SetBasicAuth(user, "x")
			server.ServeHTTP(w, r)
			return w
		}
		var running sync.WaitGroup
		answers := make([]*httptest.ResponseRecorder, 5)
		for i := range answers {
			running.Go(func() { answers[i] = export("ann", "/endless") })
			synctest.Wait()
		}
		began := time.Now()
		if w := export("bob", "/a"); w.Code != http.StatusOK || time.Since(began) != readingTaskTimeout {
			t.Errorf("after %v: %d %s", time.Since(began), w.Code, w.Body)
		}
		running.Wait()
		if w := answers[0]; w.Code != http.StatusGatewayTimeout || !strings.Contains(w.Body.String(), "limit of 30s") {
			t.Errorf("the slow request: %d %s", w.Code, w.Body)
		}
	})
}
