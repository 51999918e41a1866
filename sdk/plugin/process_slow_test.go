//go:build slow && unix

package plugin

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// command starts this binary again.
func command(t *testing.T, mode string, s settings) Command {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	return Command{Name: "lines", Path: path, Args: []string{mode}, Settings: raw, Log: quiet}
}

// reporter is where a plugin process reports that it lives.
func reporter(t *testing.T) (address string, next func() (pid int, line string, conn net.Conn)) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener.Addr().String(), func() (int, string, net.Conn) {
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		line, err := bufio.NewReader(conn).ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		pid, err := strconv.Atoi(strings.Fields(line)[0])
		if err != nil {
			t.Fatal(err)
		}
		return pid, strings.TrimSpace(line), conn
	}
}

// untilReady waits until a client says that it is ready.
func untilReady(t *testing.T, c *Client) string {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(time.Minute); ; {
		where, err := c.Ready()
		if err == nil {
			return where
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("not ready: %v", err)
		}
	}
}

func TestProcessServesAndDrains(t *testing.T) {
	t.Setenv("GROVE_SECRET", "hidden")
	address, next := reporter(t)
	core := &fakeCore{}
	client := New(command(t, "plugin", settings{Report: address, Echo: 5000}))
	if _, err := client.Ready(); err == nil {
		t.Error("ready before it runs")
	}
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- client.Serve(ctx, core) }()
	_, line, conn := next()
	if where := untilReady(t, client); where != "test://5000" {
		t.Errorf("serves at %q", where)
	}
	if strings.Contains(line, "hidden") {
		t.Error("environment was handed down")
	}
	stop()
	if err := <-served; err != nil {
		t.Errorf("serve: %v", err)
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("process lives: %v", err)
	}
	if open := core.sessions.Load(); open != 0 {
		t.Errorf("%d sessions left open", open)
	}
	if _, err := client.Ready(); err == nil {
		t.Error("ready after its end")
	}
}

func TestKilledProcessIsNoticed(t *testing.T) {
	address, next := reporter(t)
	core := &fakeCore{}
	client := New(command(t, "plugin", settings{Report: address}))
	for range 2 { // and can be served again
		served := make(chan error, 1)
		go func() { served <- client.Serve(t.Context(), core) }()
		pid, _, _ := next()
		untilReady(t, client)
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		if err := <-served; err == nil || !strings.Contains(err.Error(), "plugin lines: process is gone") ||
			!strings.Contains(err.Error(), "signal: killed") {
			t.Errorf("serve: %v", err)
		}
		if open := core.sessions.Load(); open != 0 {
			t.Errorf("%d sessions left open", open)
		}
	}
}

func TestTermEndsThePluginInOrder(t *testing.T) {
	address, next := reporter(t)
	served := make(chan error, 1)
	client := New(command(t, "plugin", settings{Report: address}))
	go func() { served <- client.Serve(t.Context(), &fakeCore{}) }()
	pid, _, _ := next()
	untilReady(t, client)
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := <-served; err == nil || !strings.Contains(err.Error(), "other than this server") {
		t.Errorf("serve: %v", err)
	}
}

func TestWhatGoesWrongIsSaid(t *testing.T) {
	pinned := command(t, "plugin", settings{})
	pinned.SHA256 = make([]byte, sha256.Size)
	missing := command(t, "plugin", settings{})
	missing.Path = "/does/not/exist"
	for name, test := range map[string]struct {
		command Command
		want    string
	}{
		"fails":    {command(t, "plugin", settings{Fail: "listen 127.0.0.1:1: in use"}), "plugin lines: listen 127.0.0.1:1: in use"},
		"settings": {command(t, "plugin", settings{Bad: true}), "plugin lines: config: bad: must not be set"},
		"garbage":  {command(t, "garbage", settings{}), "hello, I am no plugin"},
		"pin":      {pinned, "SHA-256 is"},
		"missing":  {missing, "/does/not/exist"},
	} {
		t.Run(name, func(t *testing.T) {
			err := New(test.command).Serve(t.Context(), &fakeCore{})
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%v, want %q", err, test.want)
			}
		})
	}
}

func TestRightPinIsTaken(t *testing.T) {
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		t.Fatal(err)
	}
	if err := checkPin(path, sum.Sum(nil)); err != nil {
		t.Error(err)
	}
}

func TestWhatAPluginPrintsIsLogged(t *testing.T) {
	var log syncBuffer
	c := command(t, "plugin", settings{Print: true})
	c.Log = slog.New(slog.NewTextHandler(&log, nil))
	client := New(c)
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- client.Serve(ctx, &fakeCore{}) }()
	untilReady(t, client)
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(time.Minute)
	for _, want := range []string{
		`level=INFO msg="on stdout" plugin=lines stream=stdout`, `level=INFO msg=more`,
		`level=WARN msg="on stderr"`, `level=WARN msg="in the log" plugin=lines answer=42`,
	} {
		for !strings.Contains(log.String(), want) {
			select {
			case <-tick.C:
			case err := <-served:
				t.Fatalf("%q is not in the log (%v):\n%s", want, err, log.String())
			case <-deadline:
				t.Fatalf("%q is not in the log:\n%s", want, log.String())
			}
		}
	}
	stop()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// A wrapper greets before the handshake, and the frontend exits in the middle of a line.
func TestFirstAndLastWordsAreLogged(t *testing.T) {
	var log syncBuffer
	c := command(t, "plugin", settings{Panic: "exit"})
	c.Path, c.Args = "/bin/sh", []string{"-c", `printf "unbuffered: $PYTHONUNBUFFERED"; exec "$0" plugin`, c.Path}
	c.Log = slog.New(slog.NewTextHandler(&log, nil))
	err := New(c).Serve(t.Context(), &fakeCore{})
	if !strings.Contains(log.String(), `msg="unbuffered: 1"`) || !strings.Contains(log.String(), `msg="last words"`) {
		t.Errorf("%v, and the log has:\n%s", err, log.String())
	}
}

func TestKilledHostLeavesNoOrphan(t *testing.T) {
	address, next := reporter(t)
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	host := exec.Command(path, "host", address)
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	_, _, conn := next()
	if err := host.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = host.Wait()
	_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the plugin outlived its host: %v", err)
	}
}

// The stream alone ends the plugin: here its host lives on and has nothing killed.
func TestPluginExitsWithItsStream(t *testing.T) {
	address, next := reporter(t)
	c := command(t, "plugin", settings{Report: address})
	running, err := launch(t.Context(), c, quiet)
	if err != nil {
		t.Fatal(err)
	}
	defer running.stop()
	client := New(c)
	if err := client.configureRunning(t.Context(), running.rpc); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	stream, err := running.rpc.Attach(ctx)
	if err != nil {
		t.Fatal(err)
	}
	border := make(chan error, 1)
	go func() {
		border <- newBorder(followChoice(stream, running.socket), &fakeCore{}, &traffic{}, client.said).run(ctx)
	}()
	_, _, conn := next()
	if second, err := running.rpc.Attach(ctx); err == nil {
		if _, err := second.Recv(); err == nil || !strings.Contains(err.Error(), "already attached") {
			t.Errorf("second stream: %v", err)
		}
	}
	cancel()
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the plugin outlived its stream: %v", err)
	}
	<-border
}

// deaf is a process that does not answer health checks for a while, then for good.
type deaf struct {
	grpc_health_v1.HealthClient
	answers []bool
	asked   int
}

func (d *deaf) Check(ctx context.Context, _ *grpc_health_v1.HealthCheckRequest, _ ...grpc.CallOption) (*grpc_health_v1.HealthCheckResponse, error) {
	d.asked++
	if d.asked <= len(d.answers) && d.answers[d.asked-1] {
		return nil, nil
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestDeafProcessIsTakenForDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		health := &deaf{answers: []bool{true, false, false, true, false, false, false}}
		life, end := context.WithCancelCause(t.Context())
		began := time.Now()
		(&running{health: health}).watchHealth(life, end, time.Minute)
		if took := time.Since(began); took < 5*time.Minute {
			t.Errorf("five checks without an answer took %v", took)
		}
		if err := context.Cause(life); err == nil || !strings.Contains(err.Error(), "health") {
			t.Errorf("life ended with %v", err)
		}
		if health.asked != len(health.answers) {
			t.Errorf("asked %d times, want %d", health.asked, len(health.answers))
		}
	})
}

// Whatever a command does instead of shaking hands is said in one line that names it.
func TestWhatIsNoPluginIsSaid(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ script, want string }{
		"noise":    {"echo listening on port 80; sleep 60", `its standard output begins with "listening on port 80"`},
		"silent":   {"exit 3", "log has what it printed (exit status 3)"},
		"status 0": {"exit 0", "ended before the handshake: a frontend must call plugin.Serve"},
		"error":    {"echo 'no port' >&2; exit 1", `ended before the handshake (exit status 1); its last message on standard error: "no port"`},
		"usage":    {"echo 'a tool' >&2", "ended before the handshake: a frontend must call plugin.Serve"},
		"version":  {"echo '1|9|unix|/tmp/x|grpc|'; sleep 60", `speaks version "9" of the protocol, this server speaks 1`},
		"netrpc":   {"echo '1|1|unix|/tmp/x|netrpc|'; sleep 60", `speaks "netrpc", not grpc`},
		"old form": {"echo '1|1|unix|/tmp/x'; sleep 60", "incomplete handshake"},
		"endless":  {"printf %0200000d 0", `begins with "00000000`},
		"no one":   {"echo '1|1|unix|/does/not/exist|grpc|'; sleep 60", "/does/not/exist"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := New(Command{Name: "lines", Path: "/bin/sh", Args: []string{"-c", test.script}, Log: quiet}).Serve(t.Context(), &fakeCore{})
			if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") || len(err.Error()) > 300 {
				t.Errorf("%v, want %s", err, test.want)
			}
		})
	}
}

// A host that is killed leaves its plugin's folder, and the next one removes it.
func TestFolderOfAKilledHostIsSwept(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "sweep-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	t.Setenv("TMPDIR", dir)
	address, next := reporter(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	host := exec.Command(self, "host", address)
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	_, _, conn := next()
	if err := host.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	_ = host.Wait()
	_, _ = conn.Read(make([]byte, 1)) // until the plugin has ended too
	left, err := filepath.Glob(filepath.Join(dir, folderPrefix+"*"))
	if err != nil || len(left) != 1 {
		t.Fatalf("left by the killed host: %v, %v", left, err)
	}
	var said bytes.Buffer
	sweep(dir, slog.New(slog.NewTextHandler(&said, nil)))
	if _, err := os.Lstat(left[0]); !errors.Is(err, os.ErrNotExist) || !strings.Contains(said.String(), left[0]) {
		t.Errorf("%v; log: %s", err, &said)
	}
}

// The path of the socket fits its limit, or the server takes another folder.
func TestPluginStartsWithATemporaryFolderOfAnyLength(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "long-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	for length := 40; length <= 50; length++ {
		base := filepath.Join(dir, strings.Repeat("x", length-len(dir)-1))
		if err := os.Mkdir(base, 0o700); err != nil {
			t.Fatal(err)
		}
		t.Setenv("TMPDIR", base)
		r, err := launch(t.Context(), command(t, "plugin", settings{}), quiet)
		if err != nil {
			t.Fatalf("TMPDIR has %d bytes: %v", length, err)
		}
		r.stop()
	}
}

// A script between the host and the plugin may keep the socket, or lose it. The plugin serves in each case.
func TestPluginTakesTheSocketOnlyIfItHasInheritedIt(t *testing.T) {
	for script, wantSocket := range map[string]bool{
		`exec "$@"`:             true,
		`exec "$@" 3</dev/null`: false,
		`unset ` + socketVariable + `; exec "$@"`: false, // as with a wrapper script that clears the environment
	} {
		c := command(t, "plugin", settings{Echo: 100})
		c.Path, c.Args = "/bin/sh", append([]string{"-c", script, "sh", c.Path}, c.Args...)
		client := New(c)
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- client.Serve(ctx, &fakeCore{}) }()
		untilReady(t, client)
		client.mu.Lock()
		_, onSocket := client.border.link.packets.(*streamSocket)
		client.mu.Unlock()
		stop()
		if err := <-served; err != nil || onSocket != wantSocket {
			t.Errorf("%s: on the socket: %v; ended with %v", script, onSocket, err)
		}
	}
}
