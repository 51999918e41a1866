package http_test

import (
	"context"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// The routes that need a capability say that the host lacks it, and the others work without. It makes no difference whether
// the host has no such method, or one that answers sdk.CodeUnimplemented.
func TestHostWithoutCapabilities(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		bare := struct{ sdk.Host }{open(t, core.Config{})}
		for _, host := range []sdk.Host{bare, sdk.Complete(bare)} {
			a := serve(t, host, http.Config{KeyRoot: keyRoot})
			a.ask("PUT", "/v1/data?create=true&path="+string(keyRoot), "", nil)
			for _, route := range []string{"/v1/members", "/v1/sessions", "/v1/snapshot?path=/", "/v1/keys"} {
				a.fails("GET", route, "", 501, "Unimplemented")
			}
			a.fails("DELETE", "/v1/sessions?id=0x1", "", 403, "NoAuth") // the frontend checks what the host cannot
		}
	})
}

// tampering is a host whose sessions pass each operation to a function first, which may change it or wait.
type tampering struct {
	sdk.Host
	before func(op *sdk.Op)
}

type tampered struct {
	sdk.Session
	before func(op *sdk.Op)
}

func (h tampering) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	s, err := h.Host.Open(ctx, login)
	return tampered{s, h.before}, err
}

func (s tampered) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	s.before(op)
	return s.Session.Submit(context.WithoutCancel(ctx), cookie, op)
}
