package main

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// The only server of a watch is away for a while. The command says so, and does not seem to watch.
func TestWatchSaysWhenItHasNoServer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newEnsemble(t)
		server := e.leader()
		ctx, interrupt := context.WithCancel(networktest.Context(t))
		var out, log logBuffer
		status := make(chan int)
		go func() {
			status <- run(ctx, []string{"watch", "/w", "--server", server.zookeeper}, nil, &out, &log)
		}()
		time.Sleep(time.Second)
		e.kill(server)
		time.Sleep(time.Second)
		e.start(server)
		time.Sleep(10 * time.Second)
		interrupt()
		got := <-status
		if said := log.text.String(); got != 0 || !strings.Contains(said, "connection lost") || !strings.HasSuffix(said, "connected again\n") {
			t.Errorf("status %d, and it has said:\n%s", got, said)
		}
	})
}

// A host starts while its server is down. It keeps its files, and catches up when the server is back.
func TestWatchIntoWaitsForItsServer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newEnsemble(t)
		server, dir := e.leader(), t.TempDir()
		ctx, interrupt := context.WithCancel(networktest.Context(t))
		address := server.zookeeper
		expect := func(status int, args ...string) {
			if got := run(ctx, append(args, "--server", address), nil, io.Discard, io.Discard); got != status {
				t.Errorf("%v: status %d, want %d", args, got, status)
			}
		}
		expectFile := func(want string) {
			time.Sleep(30 * time.Second)
			if got, err := os.ReadFile(filepath.Join(dir, "a")); string(got) != want {
				t.Errorf("the file has %q, want %q: %v", got, want, err)
			}
		}
		expect(2, "watch", "/w", "--once")
		expect(1, "watch", "/w", "--into", dir, "--once")
		expect(0, "create", "/w")
		expect(0, "create", "/w/a", "one")
		expect(0, "watch", "/w", "--into", dir, "--once")
		expect(0, "set", "/w/a", "two")
		e.kill(server)
		expect(1, "watch", "/w", "--into", dir, "--once")
		done := make(chan struct{})
		go func() {
			defer close(done)
			expect(0, "watch", "/w", "--into", dir)
		}()
		expectFile("one")
		e.start(server)
		expectFile("two")
		expect(0, "delete", "/w/a")
		expectFile("")
		interrupt()
		<-done
	})
}

// The login can read one of two nodes. An import of the host's directory then stores that file, and no state.
func TestWatchIntoRefusesUnreadableNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.serve("--data.dir data")
		w.works("put /w/dir/a one --retry", "")
		w.keepRunning("watch /w --into first").printed("2 written", "^$")
		w.works("create /w/dir/secret two --acl world:anyone:w", "")
		w.expect(1, "", "watch /w --into second --once", "/w/dir/secret: not authorized.*--allow-incomplete")
		w.keepRunning("watch /w --into second --allow-incomplete").
			printed("2 written", `^warning: this login may not read /w/dir/secret .*: 1\)\n$`)
		w.works("import second /copy", "3 created")

		strict := w.keepRunning("watch /w --into third")
		strict.printed("^$", "/w/dir/secret: not authorized")
		w.works("delete /w/dir/secret", "") // causes no event
		time.Sleep(time.Minute)
		strict.printed("2 written", "^$")

		w.works("put /w/keys {}", "")
		w.works("create /w/keys/secret two --acl world:anyone:w", "")
		w.expect(1, "", "watch /w --into fourth --once", "/w/keys/secret: not authorized")
	})
}

func TestWatchIntoPrintsRenderings(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const line = "watch /w --into - --template t"
		w := newWorkstation(t)
		w.serve("--data.dir data")
		if err := os.WriteFile("t", []byte("port {{(json .Data).port}};"), 0o600); err != nil {
			t.Fatal(err)
		}
		w.works(`put /w {"port":1} --retry`, "")
		w.works(line+" --once", "^port 1;$")
		watcher := w.keepRunning(line)
		w.works(`put /w {"port":null}`, "")
		w.expect(1, "", line+" --once", "^grove: template: t:1:.*default")
		w.works(`put /w {"port":2}`, "")
		w.works(`put /w/other x`, "")
		time.Sleep(time.Second)
		watcher.printed("^port 1;port 2;$", "^warning: template: t:1:[^\n]*\n$")
		w.expect(2, "", "watch /w --into -", "needs --template")
		w.expect(2, "", line+" --check true", "only prints")
		if left, _ := filepath.Glob("*-*"); len(left) > 0 {
			t.Errorf("the watcher has written %q", left)
		}
	})
}

// meteredNetwork counts the connections that a command opens, and the bytes that it receives.
type meteredNetwork struct {
	network.Network
	dials, received atomic.Int64
}

func (n *meteredNetwork) DialContext(ctx context.Context, kind, address string) (net.Conn, error) {
	conn, err := n.Network.DialContext(ctx, kind, address)
	n.dials.Add(1)
	return meteredConn{conn, &n.received}, err
}

type meteredConn struct {
	net.Conn
	received *atomic.Int64
}

func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

// A change of one file transfers no names of other files. The watcher still notices a new node that it may not read.
func TestWatchIntoListsOnlyChangedDirectories(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const files, nameLength = 40, 200
		w := newWorkstation(t)
		w.serve("--data.dir data")
		w.works("put /w/a one --retry", "")
		for i := range files {
			w.works("put /w/"+strings.Repeat("n", nameLength+i)+" x", "")
		}
		meter, done := &meteredNetwork{Network: simtest.NetworkOf(t)}, make(chan int)
		t.Cleanup(func() { <-done })
		go func() {
			done <- run(network.With(t.Context(), meter), strings.Fields("watch /w --into out --report /hosts"), nil, io.Discard, io.Discard)
		}()
		other := w.keepRunning("watch /w --into other --report /others")
		other.printed("41 written", "^$")
		time.Sleep(time.Second)
		meter.received.Store(0)
		w.works("put /w/a two", "")
		time.Sleep(5 * time.Second)
		if got, err := os.ReadFile("out/a"); string(got) != "two" || meter.received.Load() >= files*nameLength {
			t.Errorf("the file has %q after %d bytes: %v", got, meter.received.Load(), err)
		}
		w.works("create /w/secret x --acl world:anyone:w", "")
		w.works("put /w/a three", "")
		time.Sleep(5 * time.Second)
		other.printed("^[^\n]*1 written[^\n]*\n$", "/w/secret: not authorized")
	})
}

// The watcher's only session ends with a restore. The next session transfers only the file that differs.
func TestWatchIntoTransfersOnlyChangesAfterRestore(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const size = 100 << 10
		w := newWorkstation(t)
		w.serve("--data.dir first" + superuserFlag)
		w.works("put /w/a one --retry", "")
		w.works("put /w/large "+strings.Repeat("x", size), "")
		w.works("backup save saved --auth super:admin", "")
		w.works("put /w/a two", "")
		meter, done := &meteredNetwork{Network: simtest.NetworkOf(t)}, make(chan int)
		t.Cleanup(func() { <-done })
		go func() {
			done <- run(network.With(t.Context(), meter), strings.Fields("watch /w --into out"), nil, io.Discard, io.Discard)
		}()
		time.Sleep(time.Second)
		if dials, received := meter.dials.Load(), meter.received.Swap(0); dials != 1 || received < size {
			t.Errorf("the watcher has received %d bytes on %d connections", received, dials)
		}
		w.kill[0]()
		w.works("backup restore saved --data second", "")
		w.serve("--data.dir second")
		time.Sleep(15 * time.Second)
		if got, err := os.ReadFile("out/a"); string(got) != "one" || meter.received.Load() >= size {
			t.Errorf("the file has %q after %d bytes: %v", got, meter.received.Load(), err)
		}
	})
}

// The certificates are replaced while the server restarts.
func TestWatchIntoReadsRenewedCertificates(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const flags = "--data.dir data --listen.zookeeper_tls 127.0.0.1:2281 --tls.certificate a.pem --tls.key a.pem " +
			"--tls.client_ca a.pem --tls.client_auth need"
		const login = " --server 127.0.0.1:2281 --tls-ca a.pem --tls-cert a.pem"
		w := newWorkstation(t)
		writeSelfSigned(t, "a.pem", time.Hour)
		w.serve(flags)
		w.works("put /w/a one --retry"+login, "")
		watcher := w.keepRunning("watch /w --into out" + login)
		watcher.printed("1 written", "^$")
		w.kill[0]()
		writeSelfSigned(t, "a.pem", time.Hour)
		w.serve(flags)
		w.works("put /w/a two --retry"+login, "")
		time.Sleep(time.Minute)
		watcher.printed("1 written", "connected again")
	})
}

// With the default flags, a burst stays below systemd's limit of five starts in 10 s, and a bad file at its end is undone.
func TestWatchIntoChecksAndGathersChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.serve("--data.dir data")
		w.works("put /w/a 0 --retry", "")
		args := []string{"watch", "/w", "--into", "out", "--mode", "a=0600", "--check", "! grep -q typo out/a"}
		for _, mistake := range []string{"--mode=rw", "--mode=out/a=0600", "--check=", "--command-pause=-1s"} {
			if status := run(networktest.Context(t), append(args, mistake), nil, io.Discard, io.Discard); status != 2 {
				t.Errorf("%s: status %d", mistake, status)
			}
		}
		done := make(chan int)
		t.Cleanup(func() { <-done })
		go func() {
			done <- run(networktest.Context(t), append(args, "--", "sh", "-c", "cat out/a >>runs"), nil, io.Discard, io.Discard)
		}()
		for range 10 {
			time.Sleep(time.Second)
			w.works("put /w/a 1", "")
			w.works("put /w/b "+time.Now().Format(time.TimeOnly), "")
		}
		w.works("put /w/a 2", "")
		time.Sleep(time.Minute)
		w.works("put /w/a typo", "")
		time.Sleep(time.Second)
		runs, _ := os.ReadFile("runs")
		file, _ := os.ReadFile("out/a")
		if info, err := os.Stat("out/a"); err != nil || info.Mode() != 0o600 || string(file) != "2" || string(runs) != "01112" {
			t.Errorf("the command has seen %q, and the file has %q: %v, %v", runs, file, info, err)
		}
	})
}
