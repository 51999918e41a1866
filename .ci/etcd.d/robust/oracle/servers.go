package main

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	portsOfMember = 3
	superuser     = "super:secret"
)

// server is one member of Grove, or an etcd.
type server struct {
	dir, address, zookeeper string
	args                    []string
	process                 *exec.Cmd         // nil while it does not run
	tokens                  map[string]string // by the user; "" if it has got none
	conn                    *grpc.ClientConn
}

func loopback(port string) string { return "127.0.0.1:" + port }

func newEtcd(dir string, ports []string) *server {
	client, peer := "http://"+loopback(ports[0]), "http://"+loopback(ports[1])
	return &server{dir: dir, address: loopback(ports[0]), args: []string{
		"--data-dir=" + dir, "--listen-client-urls=" + client, "--advertise-client-urls=" + client, "--listen-peer-urls=" + peer,
		"--initial-advertise-peer-urls=" + peer, "--initial-cluster=default=" + peer, "--unsafe-no-fsync", "--bcrypt-cost=4",
		"--heartbeat-interval=10", "--election-timeout=100", // it starts sooner
	}}
}

// newGrove returns the members of a cluster, which take many snapshots.
func newGrove(dir string, count int, ports []string) (members []*server) {
	var peers []string
	for i := range count {
		peers = append(peers, fmt.Sprintf("n%d=%s", i, loopback(ports[portsOfMember*i+1])))
	}
	hash := sha1.Sum([]byte(superuser))
	for i := range count {
		name, own := fmt.Sprint("n", i), ports[portsOfMember*i:]
		s := &server{dir: filepath.Join(dir, name), address: loopback(own[0]), zookeeper: loopback(own[2])}
		s.args = []string{
			"serve", "--node.id=" + name, "--data.dir=" + s.dir, "--cluster.members=" + strings.Join(peers, ","), "--etcd.listen=" + s.address,
			"--listen.peer=" + loopback(own[1]), "--listen.zookeeper=" + s.zookeeper, "--listen.admin=" + loopback("0"), "--listen.http=off",
			"--nats.enabled=false", "--snapshot.entries=100", "--snapshot.interval=1s",
			"--auth.super=digest:super:" + base64.StdEncoding.EncodeToString(hash[:]),
		}
		members = append(members, s)
	}
	return members
}

// start starts a program on the server's data. Its output goes to a file beside that.
func (s *server) start(program string) error {
	log, err := os.OpenFile(s.dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own
	cmd := exec.Command(program, s.args...)
	cmd.Dir = filepath.Dir(s.dir) // which has no koanf.yaml
	cmd.Env = append(os.Environ(), "TMPDIR="+filepath.Dir(s.dir))
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	s.process, s.tokens = cmd, map[string]string{}
	again := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1, MaxDelay: 20 * time.Millisecond}
	s.conn, err = grpc.NewClient(s.address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: again, MinConnectTimeout: time.Minute}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	return err
}

// stop ends the server with a signal, and then any plugin that it has left.
func (s *server) stop(signal syscall.Signal) {
	if s.process == nil {
		return
	}
	_ = s.conn.Close()
	_ = s.process.Process.Signal(signal) // fails only if it has ended
	_ = s.process.Wait()                 // may say that it was killed
	_ = syscall.Kill(-s.process.Process.Pid, syscall.SIGKILL)
	s.process = nil
}

// catchUp returns the revision of a linearizable read.
func (s *server) catchUp(ctx context.Context) (int64, error) {
	response, err := pb.NewKVClient(s.conn).Range(s.as(ctx, root), &pb.RangeRequest{Key: []byte(usualKeys[0]), CountOnly: true})
	return response.GetHeader().GetRevision(), err
}

// await waits until the server answers a linearizable read.
func (s *server) await(ctx context.Context) error {
	return until(ctx, filepath.Base(s.dir)+" serves", func() error {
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
