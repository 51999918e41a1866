// Package apache runs servers of Apache ZooKeeper for tests: those that compare Grove with
// it, or that move data between them. They have the build tag oracle, because they need Java and Maven.
package apache

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var fetching sync.Mutex // one test fetches a release, and the others find it

// ClassPath is what a server of a release needs, such as "3.5.10", or of the usual one for "". Maven fetches it once.
func ClassPath(t *testing.T, release string) string {
	t.Helper()
	script, err := script()
	if err != nil {
		t.Fatal(err)
	}
	fetching.Lock()
	defer fetching.Unlock()
	cmd := exec.Command(script)
	if release != "" {
		cmd.Args = append(cmd.Args, release)
	}
	cmd.Stderr = os.Stderr
	jars, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v (apt-get install maven)", script, err)
	}
	return strings.TrimSpace(string(jars))
}

// script is .ci/zookeeper, of the source that the test belongs to.
func script() (string, error) {
	folder, err := os.Getwd()
	for ; err == nil; folder = filepath.Dir(folder) {
		path := filepath.Join(folder, ".ci", "zookeeper")
		if _, err := os.Stat(path); err == nil {
			return path, nil
		}
		if folder == filepath.Dir(folder) {
			err = errors.New("no folder above has .ci/zookeeper")
			return "", err
		}
	}
	return "", err
}

// Start runs a server with the text of a zoo.cfg, until the test ends or stop is called. Both kill it. Start returns when
// the server says at addr that it serves.
func Start(t *testing.T, classPath, addr, config string, options ...string) (stop func()) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "zoo.cfg")
	output, err := os.Create(file + ".output")
	if err := errors.Join(err, os.WriteFile(file, []byte(config), 0o600)); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("java", append(options, "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.net.preferIPv4Stack=true",
		"-Dzookeeper.jmx.log4j.disable=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dznode.container.checkIntervalMs=3600000",
		"-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", file)...)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v (apt-get install default-jre-headless)", err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGKILL) // it may have ended by itself
		_ = cmd.Wait()                          // with the signal
		_ = output.Close()
		if text, err := os.ReadFile(output.Name()); t.Failed() && err == nil {
			t.Logf("ZooKeeper said:\n%.8000s", text)
		}
	})
	t.Cleanup(stop)
	AwaitService(t, addr)
	return stop
}

// FreeAddress returns a free address of this machine for a server that starts later. Its port is none of those that the
// system chooses, and no other call returns it until the test ends, also in another process.
func FreeAddress(t *testing.T) string {
	t.Helper()
	for range 1000 {
		address := fmt.Sprintf("127.0.0.1:%d", 4_800+rand.IntN(2_200)) // see .ci/ports
		claim, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = claim.Close() })
		if l, err := net.Listen("tcp", address); err == nil && l.Close() == nil {
			return address
		}
	}
	t.Fatal("no address is free")
	return ""
}

// AwaitService waits until a server says that it serves. It is not asked for a session: ZooKeeper may never answer who asks
// for one while it starts.
func AwaitService(t *testing.T, addr string) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var err error
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); <-tick.C {
		if err = serves(addr); err == nil {
			return
		}
	}
	t.Fatalf("%s does not serve: %v", addr, err)
}

func serves(addr string) error {
	socket, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer socket.Close()
	if err := socket.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	if _, err := io.WriteString(socket, "srvr"); err != nil {
		return err
	}
	said, err := io.ReadAll(socket)
	if err == nil && !strings.Contains(string(said), "\nMode: ") {
		err = fmt.Errorf("it says %q", said)
	}
	return err
}
