package main

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"math"
	"path/filepath"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
)

const superuser = "super:secret"

// server is one member of Grove, or an etcd.
type server struct {
	*testcluster.Server
	launch  func(args ...string) error // Start for Grove, Run for etcd
	args    []string
	started bool              // stays true after a crash, so that no restart hides one
	tokens  map[string]string // by the user; "" if it has got none
	conn    *grpc.ClientConn
}

func newEtcd(name string, s *testcluster.Server) *server {
	s.ID, s.Dir = name, filepath.Join(filepath.Dir(s.Dir), name)
	client, peer := "http://"+s.Etcd, "http://"+s.Peer
	return &server{Server: s, launch: s.Run, args: []string{
		"--data-dir=" + s.Dir, "--listen-client-urls=" + client, "--advertise-client-urls=" + client, "--listen-peer-urls=" + peer,
		"--initial-advertise-peer-urls=" + peer, "--initial-cluster=default=" + peer, "--unsafe-no-fsync", "--bcrypt-cost=4",
		"--heartbeat-interval=10", "--election-timeout=100", // it starts sooner
	}}
}

// newGrove returns the members of a cluster, which take many snapshots.
func newGrove(servers []*testcluster.Server) (members []*server) {
	hash := sha1.Sum([]byte(superuser))
	for _, s := range servers {
		args := []string{
			"--cluster.members=" + testcluster.Members(servers), "--etcd.listen=" + s.Etcd, "--listen.http=off",
			"--nats.enabled=false", "--snapshot.entries=100", "--snapshot.interval=1s",
			"--auth.super=digest:super:" + base64.StdEncoding.EncodeToString(hash[:]),
		}
		members = append(members, &server{Server: s, launch: s.Start, args: args})
	}
	return members
}

// start starts a program on the server's data. Its output goes to a file beside that.
func (s *server) start(program string) error {
	s.Program, s.Env = program, []string{"TMPDIR=" + filepath.Dir(s.Dir)}
	err := s.launch(s.args...)
	if err != nil {
		return err
	}
	s.started, s.tokens = true, map[string]string{}
	again := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1, MaxDelay: 20 * time.Millisecond}
	s.conn, err = grpc.NewClient(s.Etcd, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: again, MinConnectTimeout: time.Minute}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	return err
}

// stop ends the server with a signal.
func (s *server) stop(signal syscall.Signal) {
	if !s.started {
		return
	}
	_ = s.conn.Close()
	_ = s.Signal(signal) // fails only if it has ended
	_ = s.Wait()         // may say that it was killed; if it still runs, the next start fails
	s.started = false
}

// catchUp returns the revision of a linearizable read.
func (s *server) catchUp(ctx context.Context) (int64, error) {
	response, err := pb.NewKVClient(s.conn).Range(s.as(ctx, root), &pb.RangeRequest{Key: []byte(usualKeys[0]), CountOnly: true})
	return response.GetHeader().GetRevision(), err
}

// await waits until the server answers a linearizable read.
func (s *server) await(ctx context.Context) error {
	return until(ctx, s.ID+" serves", func() error {
		_, err := s.catchUp(ctx)
		return err
	})
}

// until repeats an attempt until it succeeds. Its error says what has not happened.
func until(ctx context.Context, what string, attempt func() error) error {
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("waited in vain until %s: %w", what, err)
		}
	}
}
