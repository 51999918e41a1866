//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// teamKeys remembers what the account team has stored in its spaces among the keys of etcd's users.
type teamKeys struct {
	hidden   int64  // a revision of reusedKey in a space that was removed
	readable int64  // one in the next space at that path
	lock     []byte // the key that Lock has returned
	note     string // that of a copy from etcd
}

const (
	teamLease  = 43
	reusedKey  = "/reused/key"
	noteMethod = "/grove.etcd.CopyTarget/Note"
)

// addTeamSpace adds the space for the keys below /NAME, whose owner is the account team.
func addTeamSpace(t *testing.T, admin *client.Client, name string) {
	manage(t, admin, access.Request{Do: access.AddSpace, Name: name, Path: "/etcd/" + name}, sdk.CodeNodeExists)
	manage(t, admin, access.Request{Do: access.ChangeAccount, Name: "team", Roles: []string{name + ".owner"}})
}

var removeReused = access.Request{Do: access.RemoveSpace, Name: "reused", Force: true}

// putReused writes reusedKey twice, and returns the earlier revision.
func putReused(s *server) (revision int64) {
	s.askAs("team", "puts a key", func(ctx context.Context, conn *grpc.ClientConn) error {
		kv, request := pb.NewKVClient(conn), &pb.PutRequest{Key: []byte(reusedKey), Value: []byte(secretWord)}
		reply, err := kv.Put(ctx, request)
		revision = reply.GetHeader().GetRevision()
		return errors.Join(err, errorOf(kv.Put(ctx, request)))
	})
	return revision
}

// write puts a key before and after its space is replaced, takes the lock, and leaves the note of a copy.
func (k *teamKeys) write(s *server, admin *client.Client) {
	addTeamSpace(s.t, admin, "reused")
	k.hidden = putReused(s)
	manage(s.t, admin, removeReused, sdk.CodeNoNode)
	addTeamSpace(s.t, admin, "reused")
	k.readable = putReused(s)
	s.askAs("team", "takes the lock", func(ctx context.Context, conn *grpc.ClientConn) error {
		grant := &pb.LeaseGrantRequest{ID: teamLease, TTL: int64(leaseTime.Seconds())}
		_, _ = pb.NewLeaseClient(conn).LeaseGrant(ctx, grant) // Lock fails unless this request or an earlier one has succeeded
		held, err := v3lockpb.NewLockClient(conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("/team/lock"), Lease: teamLease})
		k.lock = held.GetKey()
		return err
	})
	revision := s.readAppKeys(0).revision
	k.note = fmt.Sprintf(`{"cluster":"7","up_to":%d,"fenced":true}`, revision)
	askNote(s, fmt.Sprintf(`{"revision":%d,"note":%s}`, revision, k.note))
}

// askNote sends a request for the note of a copy, and returns the note afterwards.
func askNote(s *server, request string) string {
	var note wrapperspb.BytesValue
	s.askAs("root", "keeps the note of a copy", func(ctx context.Context, conn *grpc.ClientConn) error {
		return conn.Invoke(ctx, noteMethod, wrapperspb.Bytes([]byte(request)), &note)
	})
	return string(note.GetValue())
}

// check reads what write has stored, unlocks with the key of the program that ran then, and removes the space.
func (k *teamKeys) check(s *server, admin *client.Client) {
	s.askAs("team", "reads earlier revisions", func(ctx context.Context, conn *grpc.ClientConn) error {
		kv := pb.NewKVClient(conn)
		_, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(reusedKey), Revision: k.hidden})
		if err == nil {
			s.t.Errorf("%s shows a revision of a removed space", s.version.name)
		}
		reply, later := kv.Range(ctx, &pb.RangeRequest{Key: []byte(reusedKey), Revision: k.readable})
		if errors.Is(later, rpctypes.ErrGRPCCompacted) || later == nil && reply.Count != 1 {
			s.t.Fatalf("%s lacks a revision of the next space: %v", s.version.name, later)
		}
		return errors.Join(except(rpctypes.ErrGRPCCompacted, err), later)
	})
	note := askNote(s, "{}")
	if note != k.note {
		s.t.Errorf("%s has the note %s, want %s", s.version.name, note, k.note)
	}
	before := countLockKeys(s)
	s.askAs("team", "unlocks", func(ctx context.Context, conn *grpc.ClientConn) error {
		return errorOf(v3lockpb.NewLockClient(conn).Unlock(ctx, &v3lockpb.UnlockRequest{Key: k.lock}))
	})
	after := countLockKeys(s)
	if before != 1 || after != 0 {
		s.t.Errorf("%s: the lock has %d keys before the Unlock of %s and %d after, want 1 and 0", s.version.name, before, k.lock, after)
	}
	manage(s.t, admin, removeReused, sdk.CodeNoNode)
}

func countLockKeys(s *server) (count int64) {
	s.askAs("team", "reads the lock", func(ctx context.Context, conn *grpc.ClientConn) error {
		reply, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("/team/lock/"), RangeEnd: []byte("/team/lock0")})
		count = reply.GetCount()
		return err
	})
	return count
}
