package http_test

import (
	"context"
	nethttp "net/http"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// lossyHost has sessions that drop requests about accounts and about /lost. A write of /held or /late waits, as for
// room in the log, unless its context ends first.
type lossyHost struct{ *core.Node }

type lossySession struct{ sdk.Session }

func (h lossyHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.Node.Open(ctx, login)
	return lossySession{session}, err
}

func (s lossySession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	if op.Path == "/lost" || op.Kind == sdk.OpReconfig {
		return nil
	}
	wait := map[string]time.Duration{"/held": time.Hour, "/late": 1500 * time.Millisecond}[op.Path]
	if wait > 0 && op.Kind.Writes() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
	}
	return s.Session.Submit(ctx, cookie, op)
}

func TestOnlyAnUnansweredWriteHasAnUnknownOutcome(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, lossyHost{open(t, core.Config{})}, http.Config{})
		for _, c := range []struct {
			method, address, body string
			status                int
			unknown               bool
		}{
			{"POST", "/v1/node", `{"path":"/lost"}`, 504, true},
			{"DELETE", "/v1/node?path=/lost", "", 504, true},
			{"DELETE", "/v1/users?name=ann", "", 504, true},
			{"GET", "/v1/users", "", 504, false},
			{"GET", "/v1/node?path=/lost", "", 504, false},
			{"POST", "/v1/node", `{"path":"/lost/a"}`, 504, false}, // only the read of the parent's ACL was sent
			{"POST", "/v1/node", `{"path":"/held"}`, 504, false},
			{"DELETE", "/v1/node?path=/missing", "", 404, false},
		} {
			got := a.send(c.method, c.address, c.body)
			if got.status != c.status || strings.Contains(got.text, `"unknown_outcome":true`) != c.unknown {
				t.Errorf("%+v: %d %s", c, got.status, got.text)
			}
		}
	})
}

func TestNoWriteBeginsAfterItsClientHasGone(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, lossyHost{open(t, core.Config{})}, http.Config{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		request, err := nethttp.NewRequestWithContext(ctx, "PUT", a.url+"/v1/data?path=/late&create=true", strings.NewReader("x"))
		if err != nil {
			t.Fatal(err)
		}
		response, err := a.client.Do(request)
		if err == nil {
			response.Body.Close()
			t.Fatal("the write was not held:", response.Status)
		}
		time.Sleep(5 * time.Second)
		a.fails("GET", "/v1/node?path=/late", "", 404, "NoNode")
	})
}
