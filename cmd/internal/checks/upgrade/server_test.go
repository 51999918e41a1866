//go:build upgrade

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// patience ends a wait that hangs.
const patience = 3 * time.Minute

// sessionTime is the timeout of the sessions that must outlast a test.
const sessionTime = 20 * time.Minute

// server is a node of a cluster. Any version of the program can run it; addresses and data folder stay the same.
type server struct {
	*testcluster.Server
	t        *testing.T
	settings []string // flags
	version  *version // that runs it, or ran it last
}

// The user that may do everything.
var super = client.Credential{Scheme: "digest", Secret: []byte("super:secret")}

func newServer(t *testing.T, id string, settings ...string) *server {
	cluster, err := testcluster.New(testcluster.Options{Dir: t.TempDir(), Servers: 1})
	must(t, err)
	s := &server{Server: cluster.Servers[0], t: t, settings: settings}
	s.ID = id
	t.Cleanup(func() {
		cluster.Close()
		if t.Failed() && s.version != nil {
			t.Logf("--- %s\n%s", id, s.readLog())
		}
	})
	return s
}

// reserve returns one more address on which the server can listen.
func (s *server) reserve() string {
	address, err := s.ReserveAddress()
	must(s.t, err)
	return address
}

// readLog returns what all processes of the server have printed.
func (s *server) readLog() string {
	text, err := os.ReadFile(s.LogFile())
	must(s.t, err)
	return string(text)
}

// launch starts the server with a program. It may not serve yet.
func (s *server) launch(v *version, more ...string) {
	s.t.Helper()
	s.t.Logf("%s: %s starts with %s", time.Now().Format("15:04:05.000"), s.ID, v.name)
	s.version, s.Program = v, v.grove()
	common := []string{"--nats.listen=" + s.NATS, "--session.max_timeout=" + sessionTime.String(), "--auth.super=digest:" + digest.Identity(super.Secret).ID}
	must(s.t, s.Start(slices.Concat(common, v.flags, s.settings, more)...))
}

// start starts the server and waits until clients can open sessions.
func (s *server) start(v *version, more ...string) {
	s.t.Helper()
	s.launch(v, more...)
	s.await()
}

// startCluster starts servers as the founders of a cluster, with more settings.
func startCluster(nodes []*server, v *version, settings ...string) {
	var members []string
	for _, s := range nodes {
		members = append(members, s.ID+"="+s.Peer)
	}
	for _, s := range nodes {
		s.settings = slices.Concat(s.settings, settings, []string{"--cluster.members=" + strings.Join(members, ",")})
		s.launch(v)
	}
	for _, s := range nodes {
		s.await()
	}
}

func (s *server) await() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	eventually(s.t, s.ID+" serves clients", func() bool {
		if !s.Running() {
			s.t.Fatalf("%s ends with %v", s.ID, s.Wait())
		}
		k, err := client.Dial(ctx, client.Config{Servers: []string{s.ZooKeeper}})
		return err == nil && k.Close() == nil
	})
}

// stop stops the server as an operator does.
func (s *server) stop() {
	s.t.Helper()
	must(s.t, s.Signal(syscall.SIGTERM))
	eventually(s.t, s.ID+" exits", func() bool { return !s.Running() }) // it may compile a validator for longer than Stop waits
	if err := s.Wait(); err != nil {
		s.t.Fatalf("%s ends with %v", s.ID, err)
	}
}

// restart changes the program that runs the server.
func (s *server) restart(v *version) {
	s.t.Helper()
	s.stop()
	s.start(v)
}

// dial opens a session that lasts until the test ends.
func (s *server) dial(as ...client.Credential) *client.Client {
	s.t.Helper()
	return s.dialWith(client.Config{Auth: as})
}

// dialWith is dial with other settings than the address and the timeout.
func (s *server) dialWith(config client.Config) *client.Client {
	s.t.Helper()
	config.Servers, config.Timeout = []string{s.ZooKeeper}, sessionTime
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	k, err := client.Dial(ctx, config)
	if err != nil {
		s.t.Fatalf("%s: %v", s.ID, err)
	}
	s.t.Cleanup(func() { _ = k.Close() }) // the server may have ended
	return k
}

// page is the text of an address of the admin port.
func (s *server) page(path string) string {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.Admin+path, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	name, password, _ := strings.Cut(string(super.Secret), ":")
	request.SetBasicAuth(name, password)
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		s.t.Fatalf("%s%s: %s %v", s.ID, path, answer.Status, err)
	}
	return string(text)
}

// status is /status.
func (s *server) status() (status sdk.Status) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.page("/status")), &status); err != nil {
		s.t.Fatal(err)
	}
	return status
}

// command runs a command of a program against the server, as super, and gives what it prints. On a busy machine the cluster
// may elect another leader meanwhile, or the server may compile a module for longer than the release waits: then the command
// runs again. So it must be one that can be repeated.
func (s *server) command(v *version, args ...string) (out string) {
	s.t.Helper()
	eventually(s.t, "grove "+strings.Join(args, " "), func() bool {
		text, err := s.try(v, args...)
		busy := err != nil && (strings.Contains(err.Error(), sdk.CodeConnectionLoss.Error()) || strings.Contains(err.Error(), "no answer in time"))
		if err != nil && !busy {
			s.t.Fatalf("%s: grove %s: %v", v.name, strings.Join(args, " "), err)
		}
		out = text
		return !busy
	})
	return out
}

func (s *server) try(v *version, args ...string) (string, error) {
	s.t.Helper()
	var out, errs strings.Builder
	c := exec.CommandContext(s.t.Context(), v.grove(), append([]string{"--server=" + s.ZooKeeper, "--admin=" + s.Admin,
		"--auth=" + string(super.Secret), "--timeout=1m"}, args...)...)
	c.Dir, c.Stdout, c.Stderr = filepath.Dir(s.Dir), &out, &errs
	if err := c.Run(); err != nil {
		return out.String(), fmt.Errorf("%w: %s", err, errs.String())
	}
	return out.String(), nil
}

// answered sends a write until it gets an answer, because an election on a busy machine breaks connections. The errors in
// applied mean success if they answer a repeated write.
func answered(t *testing.T, write func() error, applied ...error) (err error) {
	t.Helper()
	attempts := 0
	eventually(t, "a write gets an answer", func() bool {
		attempts++
		err = write()
		return !errors.Is(err, client.ErrUnknownOutcome) && !errors.Is(err, sdk.CodeConnectionLoss)
	})
	if attempts > 1 && slices.ContainsFunc(applied, func(sign error) bool { return errors.Is(err, sign) }) {
		return nil
	}
	return err
}

// do sends an operation until it gets an answer, as answered does.
func do(t *testing.T, k *client.Client, op sdk.Op, applied ...error) error {
	t.Helper()
	return answered(t, func() error { return errorOf(k.Do(t.Context(), op)) }, applied...)
}

// set writes a node. With a version, it does so exactly once.
func set(t *testing.T, k *client.Client, path string, data []byte, version int32) error {
	t.Helper()
	return answered(t, func() error { return errorOf(k.Set(t.Context(), path, data, version)) }, sdk.CodeBadVersion)
}

// catchUp waits until the server of a session has applied all acknowledged writes.
func catchUp(t *testing.T, k *client.Client) {
	t.Helper()
	must(t, answered(t, func() error { return k.Sync(t.Context(), "/") }))
}

func errorOf[T any](_ T, err error) error { return err }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// succeeds repeats a request until it has no error. Each attempt gets more time than the one before: NATS does not answer a
// request that meets an election.
func succeeds(t *testing.T, what string, request func(context.Context) error) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Log("the last attempt:", err)
		}
	}()
	start := time.Now()
	eventually(t, what, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second+time.Since(start)/2)
		defer cancel()
		err = request(ctx)
		return err == nil
	})
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-ctx.Done():
			t.Fatalf("not within %v: %s", patience, what)
		case <-tick.C:
		}
	}
}
