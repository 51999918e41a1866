package http_test

import (
	"context"
	"slices"
	"strings"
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

func TestNewRequestsBelowLevel3NameTheUpgrade(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, tampering{open(t, core.Config{}), func(op *sdk.Op) {
			if op.Kind.IsExtension() && op.Kind.Writes() || slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return part.Kind.IsExtension() }) {
				*op = sdk.Op{Kind: 999} // which gets the same code
			}
		}}, http.Config{})
		a.ask("POST", "/v1/multi", `{"ops":[{"op":"create","path":"/a"},{"op":"check","path":"/a"}]}`, nil)
		a.ask("PUT", "/v1/data?path=/a", "x", nil)
		for _, test := range [][3]string{
			{"POST", "/v1/lease", `{"ttl":1000}`}, {"GET", "/v1/lease?lease=1"}, {"POST", "/v1/lock", `{"path":"/l","lease":"1"}`},
			{"PUT", "/v1/data?path=/a&create=true"}, {"DELETE", "/v1/node?path=/a&recursive=true"},
			{"POST", "/v1/multi", `{"ops":[{"op":"check","path":"/b","absent":true}]}`},
		} {
			if got := a.fails(test[0], test[1], test[2], 501, "Unimplemented"); !strings.HasSuffix(got, "'grove member upgrade' turns on") {
				t.Errorf("%s: %s", test, got)
			}
		}
		a.ask("DELETE", "/v1/node?path=/a", "", nil)
	})
}
