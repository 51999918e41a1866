package etcd_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// This file runs on the virtual time of testing/synctest.

// restoredMember has the terms of a cluster that was restored some time after the year 2020 began.
type restoredMember struct {
	*core.Node
	after time.Duration
}

func (m restoredMember) Status(ctx context.Context) (sdk.Status, error) {
	status, err := m.Node.Status(ctx)
	status.Term += uint64(time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).Add(m.after).UnixMicro())
	return status, err
}

func TestRootThatTheBackupLacksBeginsAtTheTimeOfTheRestore(t *testing.T) {
	for _, after := range []time.Duration{time.Hour, time.Hour + time.Second} {
		simtest.Run(t, func(t *testing.T) {
			member, first := restoredMember{openNode(t), after}, 100*after.Milliseconds()
			f := serve(t, member, nil)
			expect(t, "the keys", f.all(0), "")
			expect(t, "the first write", f.put("/a", "", 0), first+1)
			expect(t, "the next, at a member that starts late", serve(t, member, nil).put("/a", "", 0), first+2)

			must(openSession(t, member.Node, sdk.Super).Do(t.Context(), sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd"}))
			time.Sleep(5 * time.Second)
			expect(t, "the revision of a root that was deleted for a copy", must(member.KeyStatus(t.Context(), "/etcd")).Revision, 1)
		})
	}
}

func TestACopyRewindsAnUnusedRootOfARestoredCluster(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		member := restoredMember{openNode(t), time.Hour}
		from, to, other := serve(t, openNode(t), nil), serve(t, member, nil), serve(t, member, nil)
		from.put("/a", "v", from.grant())
		admin := openSession(t, member.Node, sdk.Super)
		acl := []sdk.ACL{{Perms: sdk.PermAll, Identity: store.Identity}, {Perms: sdk.PermAll, Identity: sdk.Anyone}}
		must(admin.Do(t.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: "/etcd", ACL: acl, Version: sdk.AnyVersion}))

		must(etcd.Copy(t.Context(), from.conn, to.conn, etcd.CopyOptions{}))
		time.Sleep(5 * time.Second)
		expect(t, "the keys at another member", other.all(0), "/a=v@2/2/1*")
		expect(t, "the root's ACL", fmt.Sprint(must(member.KeyStatus(t.Context(), "/etcd")).ACL), fmt.Sprint(acl))
	})
}

func TestACopyLeavesAUsedRootOfARestoredCluster(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, restoredMember{openNode(t), time.Hour}, nil)
		written := to.put("/a", "v", 0)
		must(to.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/a")}))
		_, err := etcd.Copy(t.Context(), from.conn, to.conn, etcd.CopyOptions{})
		expect(t, "the copy is refused", strings.Contains(fmt.Sprint(err), "no copy of this etcd"), true)
		expect(t, "the next revision", to.put("/a", "", 0), written+2)
	})
}
