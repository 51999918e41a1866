package maintenance

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/adapters/etcd/snapshot"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const (
	// maxSnapshots leaves the other snapshots of the server to other frontends.
	maxSnapshots = 4
	// stallTime is how long a client keeps its snapshot without reading.
	stallTime = 30 * time.Second
	// partSize is the size of a message, as in etcd.
	partSize = 32 << 10
	// snapshotPage is the number of nodes that a snapshot reads at a time.
	snapshotPage = 64
)

var (
	errManySnapshots = status.Errorf(codes.ResourceExhausted, "etcdserver: too many requests: %d snapshots are being read", maxSnapshots)
	errStalled       = status.Errorf(codes.DeadlineExceeded, "etcdserver: the client has not read the snapshot for %v", stallTime)
)

// Snapshot implements pb.MaintenanceServer. A caller whom the cluster lets read a backup gets one. All others get the keys
// and the leases, and etcd's root also the users and roles.
func (s *Service) Snapshot(_ *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	leave := sync.OnceFunc(func() { s.snapshots.Add(-1) })
	defer leave()
	if s.snapshots.Add(1) > maxSnapshots {
		return errManySnapshots
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	to := &sender{ctx: ctx, stream: stream, stalled: time.AfterFunc(stallTime, func() { cancel(errStalled); leave() })}
	defer to.stalled.Stop()
	content := "backup"
	allowed, err := s.sendBackup(ctx, to)
	if !allowed && err == nil {
		content, err = "keys", s.sendKeys(ctx, to)
	}
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err == nil {
		s.Log.Info("one of etcd's clients has read a snapshot", "remote", client.Of(ctx).Address, "content", content, "bytes", to.sent)
	}
	return store.Failure(err)
}

// sender writes to the stream of a snapshot.
type sender struct {
	ctx     context.Context
	stream  grpc.ServerStreamingServer[pb.SnapshotResponse]
	stalled *time.Timer
	sent    int
}

// Write implements io.Writer.
func (s *sender) Write(p []byte) (int, error) {
	for part := range slices.Chunk(p, partSize) {
		if err := s.ctx.Err(); err != nil {
			return 0, err
		}
		s.stalled.Reset(stallTime)
		if err := s.stream.Send(&pb.SnapshotResponse{Blob: bytes.Clone(part), Version: cluster.Version}); err != nil {
			return 0, err
		}
	}
	s.sent += len(p)
	return len(p), nil
}

// sendKeys sends the keys of one moment. Like etcd, a member without a leader sends what it has.
func (s *Service) sendKeys(ctx context.Context, to io.Writer) error {
	host := s.Host
	s.catchUp(ctx)
	nodes, err := host.Snapshot(ctx, string(s.Store.Root))
	if err != nil {
		return err
	}
	release := sync.OnceFunc(func() { _ = nodes.Close() }) // nothing is lost
	defer release()
	defer context.AfterFunc(ctx, release)() // also while Send waits
	ttls, err := host.LeaseTTLs(ctx)
	if err != nil {
		return err
	}
	f, err := s.Facts(ctx)
	if err != nil {
		return err
	}
	users, err := s.users(ctx, host)
	if err != nil {
		return err
	}
	page := make([]sdk.Change, snapshotPage)
	if _, err := nodes.Next(ctx, page[:1]); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	root := page[0]
	if root.Counted == nil {
		return store.ErrRootDeleted
	}
	if err := auth.CallerOf(ctx).CheckAllKeys(ctx, root.Counted.Revision); err != nil { // there may be newer keys than at the request
		return err
	}
	file := snapshot.NewWriter(to, partSize, snapshot.Head{
		Cluster: fmt.Sprintf("%x", s.header().GetClusterId()), Node: f.NodeID, Saved: time.Now().UTC(), Zxid: nodes.Zxid(),
		Index: f.Measures.Applied, Term: f.Term, Root: string(s.Store.Root), Revision: root.Counted.Revision, Users: users,
	})
	for _, id := range slices.Sorted(maps.Keys(ttls)) {
		_ = file.Lease(id, ttls[id]) // the next call reports a failure
	}
	for private := root.Private; ; {
		n, err := nodes.Next(ctx, page)
		if errors.Is(err, io.EOF) {
			return file.End(private)
		}
		for i := 0; i < n && err == nil; i++ {
			private = private || page[i].Private
			err = s.writeKey(file, &page[i], ttls)
		}
		if err != nil {
			return err
		}
	}
}

// users returns the requests that close the keys in a new cluster as they are closed in this one.
func (s *Service) users(ctx context.Context, host sdk.Host) ([]access.Request, error) {
	texts, err := host.KeyUsers(ctx, s.Store.Root, auth.CallerOf(ctx).Identities())
	requests := make([]access.Request, len(texts))
	for i := 0; i < len(texts) && err == nil; i++ {
		err = json.Unmarshal(texts[i], &requests[i])
	}
	return requests, err
}

// catchUp waits a moment until a follower has all acknowledged writes, so that a script's last write is in its snapshot.
func (s *Service) catchUp(ctx context.Context) {
	if s.Monitor.HasLeader() {
		ctx, cancel := context.WithTimeout(ctx, store.Timeout)
		defer cancel()
		_, _ = s.Store.Sync(ctx) // the leader may just have gone
	}
}

// writeKey writes a node if it is a key. A lease that has ended since the moment of the snapshot gets the shortest time.
func (s *Service) writeKey(file *snapshot.Writer, node *sdk.Change, ttls map[int64]int64) error {
	name, ok := s.Store.Root.Key(node.Path)
	if !ok || node.Counted == nil {
		return nil
	}
	if lease := node.Counted.After.Lease; lease != 0 && ttls[lease] == 0 {
		ttls[lease] = sdk.MinLeaseTTL
		_ = file.Lease(lease, sdk.MinLeaseTTL) // the next call reports a failure
	}
	return file.Key(&sdk.Key{Key: name, Data: node.Data, Value: node.Counted.After})
}
