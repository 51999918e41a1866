package etcd_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestTokenEndsWithItsProvider(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		var removed atomic.Bool
		eva := core.ProviderUser{Name: "dex:eva", Roles: []string{"keys.owner"}, Expires: time.Now().Add(time.Hour)}
		node := must(core.Open(core.Config{
			ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t), Disk: disktest.New(), SegmentSize: 1 << 20,
			VerifyToken: func(context.Context, string) (core.ProviderUser, error) {
				if removed.Load() {
					return core.ProviderUser{}, errors.New("no provider has this issuer")
				}
				return eva, nil
			},
		}))
		t.Cleanup(func() { _ = node.Close() })
		s := shared{serve(t, node, map[string]any{"private": true}), node}
		s.manage(access.Request{Do: access.AddSpace, Name: "keys", Path: "/etcd"})
		read := func() error {
			return errOf(pb.NewKVClient(s.conn).Range(s.with("head.claims.signature"), &pb.RangeRequest{Key: []byte("/a")}))
		}
		expectError(t, "a read", read(), nil)
		const token = "eyJhbGciOiJFZERTQSJ9.claims.signature"
		for _, login := range [][2]string{{"", token}, {"eva", token}, {"dex", "eva:" + token}} {
			expect(t, "the token from a login as "+login[0], must(s.authenticate(login[0], login[1])), token)
		}
		removed.Store(true)
		node.Revoke([]sdk.Identity{{Scheme: sdk.SchemeSASL, ID: eva.Name}})
		synctest.Wait()
		expectError(t, "a read after the reload", read(), rpctypes.ErrGRPCInvalidAuthToken)
	})
}
