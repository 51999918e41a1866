//go:build upgrade

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/digest"
)

// patience ends a wait that hangs.
const patience = 3 * time.Minute

// sessionTime is the timeout of the sessions that must outlast a test.
const sessionTime = 20 * time.Minute

// server is a node of a cluster. Any version of the program can run it; addresses and data folder stay the same.
type server struct {
	t        *testing.T
	id       string
	host     string // on loopback, and of no other server
	dir      string
	settings []string   // flags
	version  *version   // that runs it, or ran it last
	process  *exec.Cmd  // nil while it does not run
	ended    chan error // gets the outcome of the process
}

// The user that may do everything.
var super = client.Credential{Scheme: "digest", Secret: []byte("super:secret")}

func newServer(t *testing.T, id string, settings ...string) *server {
	s := &server{
		t: t, id: id, dir: filepath.Join(t.TempDir(), id), settings: settings,
		host: fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(250), rand.IntN(250), 1+rand.IntN(250)),
	}
	t.Cleanup(func() {
		if s.process != nil {
			_ = s.process.Process.Kill()
			<-s.ended
		}
		if log, err := os.ReadFile(s.log()); t.Failed() && err == nil {
			t.Logf("--- %s\n%s", id, log)
		}
	})
	return s
}

func (s *server) log() string       { return s.dir + ".log" }
func (s *server) zookeeper() string { return s.host + ":2181" }
func (s *server) admin() string     { return s.host + ":9180" }
func (s *server) peer() string      { return s.host + ":2888" }
func (s *server) nats() string      { return s.host + ":4222" }
func (s *server) etcd() string      { return s.host + ":2379" }

// launch starts the server with a program. It may not serve yet.
func (s *server) launch(v *version, more ...string) {
	s.t.Helper()
	log, err := os.OpenFile(s.log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close() // the process has its own
	fmt.Fprintf(log, "--- %s starts with %s\n", s.id, v.name)
	s.version = v
	s.process = exec.Command(v.grove(), append([]string{"serve", "--node.id=" + s.id, "--data.dir=" + s.dir,
		"--listen.zookeeper=" + s.zookeeper(), "--listen.admin=" + s.admin(), "--listen.peer=" + s.peer(), "--nats.listen=" + s.nats(),
		"--session.max_timeout=" + sessionTime.String(), "--auth.super=digest:" + digest.Identity(super.Secret).ID}, slices.Concat(s.settings, v.flags, more)...)...)
	s.process.Dir, s.process.Stdout, s.process.Stderr = filepath.Dir(s.dir), log, log
	if err := s.process.Start(); err != nil {
		s.process = nil
		s.t.Fatal(err)
	}
	process, ended := s.process, make(chan error, 1)
	s.ended = ended
	go func() { ended <- process.Wait() }()
}

// start starts the server and waits until clients can open sessions.
func (s *server) start(v *version, more ...string) {
	s.t.Helper()
	s.launch(v, more...)
	s.await()
}

func (s *server) await() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	eventually(s.t, s.id+" serves clients", func() bool {
		select {
		case err := <-s.ended:
			s.process = nil
			s.t.Fatalf("%s ends with %v", s.id, err)
		default:
		}
		k, err := client.Dial(ctx, client.Config{Servers: []string{s.zookeeper()}})
		return err == nil && k.Close() == nil
	})
}

// stop stops the server as an operator does.
func (s *server) stop() {
	s.t.Helper()
	if err := s.process.Process.Signal(syscall.SIGTERM); err != nil {
		s.t.Fatal(err)
	}
	if err := s.wait(); err != nil {
		s.t.Fatalf("%s ends with %v", s.id, err)
	}
}

// wait returns when the process has ended.
func (s *server) wait() error {
	err := <-s.ended
	s.process = nil
	return err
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
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	k, err := client.Dial(ctx, client.Config{Servers: []string{s.zookeeper()}, Timeout: sessionTime, Auth: as})
	if err != nil {
		s.t.Fatalf("%s: %v", s.id, err)
	}
	s.t.Cleanup(func() { _ = k.Close() }) // the server may have ended
	return k
}

// page is the text of an address of the admin port.
func (s *server) page(path string) string {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.admin()+path, nil)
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
		s.t.Fatalf("%s%s: %s %v", s.id, path, answer.Status, err)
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
	c := exec.CommandContext(s.t.Context(), v.grove(), append([]string{"--server=" + s.zookeeper(), "--admin=" + s.admin(),
		"--auth=" + string(super.Secret), "--timeout=1m"}, args...)...)
	c.Dir, c.Stdout, c.Stderr = filepath.Dir(s.dir), &out, &errs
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
