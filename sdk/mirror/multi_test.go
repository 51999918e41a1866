package mirror_test

import (
	"context"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
)

func TestClientSendsAMultiAsOneUpdate(t *testing.T) {
	play(t, func(s *story) {
		s.put("/app/a", "1")
		s.keep(func(ctx context.Context, root string, send func(mirror.Update) error) error {
			return mirror.Client(s.server.Config("site"))(ctx, root, func(u mirror.Update) error {
				if len(u.Changes) != 2 {
					s.Errorf("an update has the changes %v", u.Changes)
				}
				return send(u)
			})
		}, "/app")
		s.expect(1, "/app= /app/a=1")
		s.do(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpDeleteTree, Path: "/app/a"}, {Kind: sdk.OpPut, Path: "/app/b"}}})
		s.expect(1, "/app= /app/b=")
	})
}
