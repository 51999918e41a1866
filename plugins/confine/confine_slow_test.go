//go:build slow && linux && (amd64 || arm64)

package confine

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// With these arguments the test binary makes one system call for which a shell has no command.
func TestMain(m *testing.M) {
	if len(os.Args) != 4 || os.Args[1] != "call" {
		os.Exit(m.Run())
	}
	if err := call(os.Args[2], os.Args[3]); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func call(kind, target string) error {
	switch kind {
	case "tcp", "unix":
		_, err := net.Dial(kind, target)
		return err
	case "truncate":
		return os.Truncate(target, 0)
	case "limit":
		var limit unix.Rlimit
		return unix.Prlimit(os.Getppid(), unix.RLIMIT_CPU, nil, &limit)
	}
	address, err := net.ResolveTCPAddr("tcp", target)
	if err != nil {
		return err
	}
	to := &unix.SockaddrInet4{Addr: [4]byte(address.IP.To4()), Port: address.Port}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, map[string]int{"mptcp": unix.IPPROTO_MPTCP}[kind])
	if err != nil {
		return err
	}
	if kind == "mptcp" {
		return unix.Connect(fd, to)
	}
	return unix.Sendto(fd, []byte("x"), unix.MSG_FASTOPEN, to)
}

// member is a directory with the files of a member and of a frontend. It is the working directory of the test.
type member struct {
	t      *testing.T
	limits Limits
}

func newMember(t *testing.T) *member {
	if err := Check(); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	m := &member{t, Limits{Private: []string{"n1/data", "n1/key", "n1/audit.log", "n1/later"}, ReadOnly: []string{"n1/ca.pem"}}}
	m.shell(`mkdir -p n1/data n1/own archive tmp/run-1 tmp/run-2 elsewhere
		for file in n1/data/log archive/key1 n1/audit.log n1/audit.log.1.gz n1/ca.pem n1/own.conf tmp/run-2/file; do
			echo text >$file
		done
		ln -s ../archive/key1 n1/key
		ln archive/key1 n1/hard
		ln -s data n1/soft`)
	return m
}

// shell runs a script without a sandbox.
func (m *member) shell(script string) {
	m.t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		m.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// start starts a script in a sandbox. The script waits until finish is called, which returns the script's error.
func (m *member) start(script string) (sandbox *Sandbox, finish func() error) {
	m.t.Helper()
	self, _ := os.Executable()
	cmd := exec.Command("sh", "-ec", `read line || :; call() { "$0" call "$@"; }; `+script, self)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	in, err := cmd.StdinPipe()
	if err == nil {
		sandbox, err = Start(cmd, "tmp/run-1", m.limits, cmd.Start)
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return sandbox, func() error {
		_ = in.Close()
		if err := cmd.Wait(); err != nil {
			return fmt.Errorf("%w: %s", err, &out)
		}
		return nil
	}
}

func (m *member) allows(scripts ...string) {
	m.t.Helper()
	for _, script := range scripts {
		_, finish := m.start(script)
		if err := finish(); err != nil {
			m.t.Errorf("%s: %v", script, err)
		}
	}
}

func (m *member) refuses(scripts ...string) {
	m.t.Helper()
	for _, script := range scripts {
		_, finish := m.start(script)
		if err := finish(); !isRefusal(err) {
			m.t.Errorf("%s: %v, want a refusal", script, err)
		}
	}
}

func isRefusal(err error) bool {
	text := strings.ToLower(fmt.Sprint(err))
	for _, cause := range []string{"permission denied", "not permitted", "not supported", "cross-device"} {
		if strings.Contains(text, cause) {
			return true
		}
	}
	return false
}

func TestTheMembersFilesAreClosed(t *testing.T) {
	newMember(t).refuses(
		"cat n1/data/log", "cat n1/key", "cat archive/key1", "cat n1/hard", "cat n1/soft/log", "cat n1/audit.log.1.gz",
		"echo >n1/data/new", "echo >>n1/audit.log", "echo >n1/later", "call truncate n1/data/log", "echo >n1/ca.pem",
		"rm n1/key", "mv n1 elsewhere/", "mv n1/own.conf n1/key", "ln n1/data/log elsewhere/log",
		"cat tmp/run-2/file", `rm "$0"`,
	)
}

func TestOtherFilesStayUsable(t *testing.T) {
	m := newMember(t)
	m.limits.Private = append(m.limits.Private, "/dev/null", "/dev/fd/99", "loop") // a log, a pipe and a mistake
	m.shell("ln -s loop loop")
	m.allows(
		"cat n1/own.conf n1/ca.pem /proc/self/status", "echo more >n1/own.conf", "ls n1 >/dev/null", "echo >/dev/stderr",
		"mkdir n1/own/a; echo >n1/own/a/b; mv n1/own/a elsewhere/", "echo >tmp/run-1/file", "sleep 100 & kill $!",
	)
}

func TestABindMountIsNoWayAround(t *testing.T) {
	m := newMember(t)
	m.shell("mkdir elsewhere/whole elsewhere/part; echo >elsewhere/own")
	for source, target := range map[string]string{"n1": "elsewhere/whole", "n1/data": "elsewhere/part"} {
		if err := unix.Mount(source, target, "", unix.MS_BIND, ""); errors.Is(err, unix.EPERM) {
			t.Skip("only root can mount")
		} else if err != nil {
			t.Fatal(err)
		}
		defer unix.Unmount(target, unix.MNT_DETACH)
	}
	m.refuses("cat elsewhere/whole/data/log", "cat elsewhere/part/log")
	m.allows("cat elsewhere/own elsewhere/whole/own.conf")
}

func TestTheMembersProcessIsClosed(t *testing.T) {
	m := newMember(t)
	inherited, err := unix.Open("n1/key", unix.O_RDONLY, 0) // without O_CLOEXEC
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(inherited)
	m.refuses("kill -0 $PPID", "cat /proc/$PPID/environ", "cat /proc/$PPID/root/$PWD/n1/key", "call limit -")
	m.allows(fmt.Sprintf("[ ! -e /proc/$$/fd/%d ]", inherited))
}

func TestOnlyTheMembersSocketsAreClosed(t *testing.T) {
	m := newMember(t)
	listen := func(network, address string) net.Addr {
		listener, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
		return listener.Addr()
	}
	closed, open := listen("tcp", "127.0.0.1:0"), listen("tcp", "127.0.0.1:0")
	m.limits.Ports = []int{closed.(*net.TCPAddr).Port}
	m.refuses("call tcp "+closed.String(), "call mptcp "+closed.String(), "call fastopen "+closed.String())
	m.refuses("call unix " + listen("unix", fmt.Sprint("@confine-test-", os.Getpid())).String())
	m.allows("call tcp "+open.String(), "call unix "+listen("unix", "elsewhere/socket").String())
	if abi, _ := landlockABI(); abi >= abiSockets {
		m.refuses("call unix " + listen("unix", "tmp/run-2/socket").String())
	}
}

func TestARotatedFileStaysClosed(t *testing.T) {
	m := newMember(t)
	for _, file := range []string{"n1/key", "n1/audit.log", "n1/later"} {
		sandbox, finish := m.start("cat " + file)
		m.shell("echo new >elsewhere/new; mv elsewhere/new " + file)
		if err := sandbox.Outdated(m.limits); err != nil {
			t.Errorf("%s: %v", file, err)
		}
		if err := finish(); !isRefusal(err) {
			t.Errorf("%s: %v, want a refusal", file, err)
		}
	}
}

func TestTheEarlierTargetOfALinkStaysClosed(t *testing.T) {
	m := newMember(t)
	m.shell("echo new >archive/key2; ln -sf ../archive/key2 n1/key; echo >archive/cert1; echo >n1/data2")
	m.refuses("cat archive/key1", "cat archive/key2")
	m.allows("cat archive/cert1 n1/data2")
}

func TestASandboxBecomesOutdated(t *testing.T) {
	for change, want := range map[string]string{
		"mv n1/own.conf n1/later":                             "n1/later now belongs to the member",
		"echo >elsewhere/key; ln -sf ../elsewhere/key n1/key": "n1/key now belongs to the member",
		"echo >n1/next; mv n1/next n1/own.conf":               "n1/own.conf is a new file",
	} {
		m := newMember(t)
		m.limits.Wanted = []string{"n1/own.conf", "n1/key", "n1", "n1/missing"}
		sandbox, finish := m.start("true")
		before := sandbox.Outdated(m.limits)
		m.shell(change)
		if after := sandbox.Outdated(m.limits); before != nil || fmt.Sprint(after) != want {
			t.Errorf("%s: %v and then %v, want %s", change, before, after, want)
		}
		_ = finish()
	}
}

func TestAProgramThatCannotStartNamesTheCause(t *testing.T) {
	m := newMember(t)
	path, _ := filepath.Abs("missing")
	cmd := exec.Command(path)
	_, err := Start(cmd, "tmp/run-1", m.limits, cmd.Start)
	_ = cmd.Wait()
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), path) || cmd.Path != path {
		t.Errorf("%v, and the command is %s", err, cmd.Path)
	}
}

func TestAnOlderKernelConfinesWhatItCan(t *testing.T) {
	m := newMember(t)
	defer func(real func() (int, error)) { landlockABI = real }(landlockABI)
	for abi, want := range map[int]string{1: "files, ports and signals", 2: "the truncation of", 3: "restrict ports", 5: "restrict signals"} {
		landlockABI = func() (int, error) { return abi, nil }
		if err := Check(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("ABI %d: %v, want %s", abi, err, want)
		}
		m.allows("kill -0 $PPID; echo >n1/own/a; mv n1/own/a elsewhere/")
		if abi >= abiRename {
			m.refuses("cat n1/key")
		}
	}
}

func TestTheParentOfTheTemporaryDirectoryIsNoNewFile(t *testing.T) {
	m := newMember(t)
	m.limits.Wanted = []string{"tmp"}
	sandbox, finish := m.start("true")
	defer finish()
	if err := sandbox.Outdated(m.limits); err != nil {
		t.Error(err)
	}
}

func TestANewPortOutdatesASandbox(t *testing.T) {
	m := newMember(t)
	m.limits.Ports = []int{7000, 7001}
	sandbox, finish := m.start("true")
	defer finish()
	m.limits.Ports = []int{7001}
	fewer := sandbox.Outdated(m.limits)
	m.limits.Ports = []int{7001, 7002}
	if more := sandbox.Outdated(m.limits); fewer != nil || fmt.Sprint(more) != "port 7002 now belongs to the member" {
		t.Errorf("%v and then %v", fewer, more)
	}
}

// This plays an init function of a program that embeds the server. Variables are initialized before the launcher runs.
var _ = func() bool {
	switch os.Getenv(envPrefix + "INIT") {
	case "exits":
		os.Exit(0)
	case "blocks":
		_ = unix.Kill(os.Getpid(), unix.SIGSTOP) // until the test kills the process
	}
	return true
}()

func TestAnInitFunctionThatExitsOrBlocksFailsTheStart(t *testing.T) {
	m := newMember(t)
	defer func(real time.Duration) { launchTimeout = real }(launchTimeout)
	expect := func(fault, want string) {
		cmd := exec.Command("true")
		cmd.Env = []string{"INIT=" + fault}
		_, err := Start(cmd, "tmp/run-1", m.limits, cmd.Start)
		_ = cmd.Wait()
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("init %s: %v, want %s", fault, err, want)
		}
	}
	expect("exits", "ended before it started")
	launchTimeout = 10 * time.Millisecond
	expect("blocks", "has not started it within")
}
