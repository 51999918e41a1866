package plugin

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-plugin/runner"

	"github.com/grove-coordination/grove/sdk/plugin/internal/children"
)

// flushTime is how long the children of a failed process may pass on its error, as tee does for a script.
const flushTime = 250 * time.Millisecond

// process is a plugin's operating system process, as go-plugin wants to see it. It is started once.
type process struct {
	cmd    *exec.Cmd
	pin    []byte // SHA-256 of the executable, nil for none
	dir    *folder
	stdout *opening
	stderr *lineLog

	sandbox  Sandbox      // nil for none
	outdated func() error // of the sandbox, after the start

	killed     chan struct{} // closed by Kill
	exited     chan struct{} // closed when exit is set
	stdoutRead chan struct{} // closed by Wait
	gone       chan struct{} // closed when the process and its children have ended, and their output is in the log

	mu   sync.Mutex       // guards what follows
	pid  int              // 0 before the start
	dead bool             // Kill was called
	exit *os.ProcessState // of the process, once it was waited for
	own  bool             // the process had ended before Kill was called
}

var _ runner.Runner = (*process)(nil)

// newProcess prepares a process. It gets nothing of the host's environment but PATH; its temporary files go to dir
// and its stderr to the log.
func newProcess(command Command, dir *folder, log *slog.Logger) (*process, error) {
	cmd := exec.Command(command.Path, command.Args...)
	if cmd.Err != nil {
		return nil, withFileRemedy(command.Path, cmd.Err)
	}
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + dir.path, "PYTHONUNBUFFERED=1"}, command.Env...)
	return &process{
		cmd: cmd, pin: command.SHA256, dir: dir, stdout: new(opening), sandbox: command.Sandbox,
		stderr: &lineLog{log: log, stream: "stderr", level: slog.LevelWarn, last: new(lastLine)},
		killed: make(chan struct{}), exited: make(chan struct{}), stdoutRead: make(chan struct{}), gone: make(chan struct{}),
	}, nil
}

// Start implements runner.Runner.
func (p *process) Start(context.Context) error {
	err := checkPin(p.cmd.Path, p.pin)
	if err == nil {
		err = p.start()
	}
	if err != nil {
		return fmt.Errorf("%w%w", errNoStart, err)
	}
	return nil
}

// errNoStart marks what went wrong before there was a process; it says nothing itself.
var errNoStart = errors.New("")

func (p *process) start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead {
		return errors.New("stopped before it was started")
	}
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	stderr, err := p.cmd.StderrPipe()
	if err != nil {
		return errors.Join(err, stdout.Close())
	}
	group, err := p.startGroup()
	if err != nil {
		closePipes(stdout, stderr, p.cmd.Stdout, p.cmd.Stderr)
		if why := whyNotExecutable(p.cmd.Path); why != "" {
			return fmt.Errorf("%w; the file exists, but %s", err, why)
		}
		return withFileRemedy(p.cmd.Path, err)
	}
	p.dir.noteGroup(group)
	p.pid = p.cmd.Process.Pid
	p.stdout = newOpening(stdout, &lineLog{log: p.stderr.log, stream: "stdout", level: slog.LevelInfo})
	go p.watch(group, stderr)
	return nil
}

// closePipes closes the ends of the pipes of a process that has not started. Some may be closed already.
func closePipes(ends ...any) {
	for _, end := range ends {
		if closer, ok := end.(io.Closer); ok {
			_ = closer.Close()
		}
	}
}

// watch waits for the process to exit, ends its children, and closes gone. Wait cannot do that, because go-plugin calls it
// only after the last child has closed standard output.
func (p *process) watch(group *children.Group, stderr io.ReadCloser) {
	defer close(p.gone)
	stderrRead := make(chan struct{})
	go func() {
		defer close(stderrRead)
		_, _ = io.Copy(p.stderr, stderr) // fails when the pipe is closed below
		p.stderr.flush()
	}()
	exit, err := p.cmd.Process.Wait() // cmd.Wait would close the pipes before they are read
	p.mu.Lock()
	p.exit, p.own = exit, !p.dead
	p.mu.Unlock()
	close(p.exited)
	if err == nil && exit.Success() { // a script may have left the frontend itself in the background
		select {
		case <-p.stdoutRead:
		case <-p.killed:
		}
	} else {
		awaitAll(flushTime, stderrRead)
	}
	group.End()
	awaitAll(goodbye, stderrRead, p.stdoutRead) // a process that End cannot reach may hold the pipes
	_, _ = stderr.Close(), p.stdout.Close()
	<-stderrRead
}

// awaitAll returns when all channels are closed, or after the timeout.
func awaitAll(timeout time.Duration, channels ...<-chan struct{}) {
	late := time.After(timeout)
	for _, closed := range channels {
		select {
		case <-closed:
		case <-late:
			return
		}
	}
}

// checkPin reports whether the executable has the SHA-256 it was pinned to.
func checkPin(path string, pin []byte) error {
	if pin == nil {
		return nil
	}
	got, err := fileSum(path)
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(got, pin) != 1 {
		return fmt.Errorf("%s: SHA-256 is %x, not %x as configured", path, got, pin)
	}
	return nil
}

// Wait implements runner.Runner. go-plugin calls it once, when it has read all of standard output.
func (p *process) Wait(context.Context) error {
	close(p.stdoutRead)
	<-p.gone
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.exit != nil && !p.exit.Success() {
		return &exec.ExitError{ProcessState: p.exit}
	}
	return nil
}

// started reports whether there is or was a process.
func (p *process) started() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pid != 0
}

// ended says how the process has ended by itself, or nothing if the host has killed it.
func (p *process) ended() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.exit != nil && p.exit.String() != "signal: killed":
		return fmt.Sprintf(" (%v)", p.exit)
	case p.exit != nil && p.own:
		return " (signal: killed; the kernel's log says whether memory ran out)"
	}
	return ""
}

// succeeded reports whether the process has ended with status 0.
func (p *process) succeeded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.exit != nil && p.exit.Success()
}

// number is the process id, 0 when there is none.
func (p *process) number() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead || p.exit != nil {
		return 0
	}
	return p.pid
}

// Kill implements runner.Runner: it kills the process, after which watch ends the children.
func (p *process) Kill(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead {
		return nil
	}
	p.dead = true
	close(p.killed)
	if p.pid == 0 || p.exit != nil {
		return nil
	}
	return p.cmd.Process.Kill()
}

// Stdout implements runner.Runner: the handshake comes on it.
func (p *process) Stdout() io.ReadCloser { return p.stdout }

// Stderr implements runner.Runner. It is empty, because go-plugin's reader panics on some lines.
func (p *process) Stderr() io.ReadCloser { return io.NopCloser(strings.NewReader("")) }

// Name implements runner.Runner.
func (p *process) Name() string { return p.cmd.Path }

// ID implements runner.Runner.
func (p *process) ID() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strconv.Itoa(p.pid)
}

// Diagnose implements runner.Runner.
func (p *process) Diagnose(context.Context) string { return "" }

// PluginToHost implements runner.Runner.
func (p *process) PluginToHost(network, address string) (string, string, error) {
	return network, address, nil
}

// HostToPlugin implements runner.Runner.
func (p *process) HostToPlugin(network, address string) (string, string, error) {
	return network, address, nil
}

// killAfter gives a process that was asked to end some time to do it. The timer must be stopped.
func (p *process) killAfter(d time.Duration) *time.Timer {
	return time.AfterFunc(d, func() { _ = p.Kill(context.Background()) })
}

// resources has the file locks and sockets of a process and its descendants at one step of its start. A second process of
// the same program may fail at that step although the program works.
type resources struct {
	process *process
	rpc     net.Addr        // where the process listens for the host
	unknown bool            // the system does not show the open files
	locked  bool            // a file has an exclusive lock
	sockets map[string]bool // by inode
}

// resources returns what the process holds now.
func (r *running) resources() *resources {
	held := &resources{process: r.process, sockets: map[string]bool{}}
	held.rpc, _ = r.client.Start() // after the handshake, Start only returns the address
	held.unknown = held.add(r.process.ID()) != nil
	return held
}

func (r *resources) add(pid string) error {
	dir := "/proc/" + pid
	files, err := os.ReadDir(dir + "/fd")
	for _, file := range files {
		if inode, ok := linkedSocket(dir + "/fd/" + file.Name()); ok {
			r.sockets[inode] = true
		} else if strings.Contains(readProc(dir+"/fdinfo/"+file.Name()), " WRITE ") {
			r.locked = true
		}
	}
	lists, _ := filepath.Glob(dir + "/task/*/children") // the pattern is valid
	for _, list := range lists {
		for child := range strings.FieldsSeq(readProc(list)) {
			_ = r.add(child) // the child may have exited
		}
	}
	return err
}

// mayConflict reports whether the process still runs, and may have taken a lock or an address that a second process needs.
func (r *resources) mayConflict() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.process.gone:
		return false
	default:
		return r.unknown || r.locked || r.listens()
	}
}

// socketTables describes the files in /proc/net: the columns of a socket's address, state and inode, and a listener's state.
var socketTables = map[string]struct {
	address, state, inode int
	listening             string
}{
	"tcp": {1, 3, 9, "0A"}, "tcp6": {1, 3, 9, "0A"}, "udp": {1, 3, 9, "07"}, "udp6": {1, 3, 9, "07"}, "unix": {7, 3, 6, "00010000"},
}

// listens reports whether a socket listens for clients. It ignores sockets that the process has received from the host.
func (r *resources) listens() bool {
	rpc := fmt.Sprint(r.rpc)
	if tcp, ok := r.rpc.(*net.TCPAddr); ok {
		rpc = fmt.Sprintf(":%04X", tcp.Port)
	}
	for name, table := range socketTables {
		for line := range strings.Lines(readProc("/proc/net/" + name)) {
			row := strings.Fields(line)
			if len(row) <= max(table.address, table.inode) || row[table.state] != table.listening || !r.sockets[row[table.inode]] {
				continue
			}
			private := strings.HasSuffix(row[table.address], rpc) || strings.Contains(line, r.process.dir.path+"/")
			if !private && !hostHasSocket(row[table.inode]) {
				return true
			}
		}
	}
	return false
}

func hostHasSocket(inode string) bool {
	links, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
	for _, link := range links {
		if own, ok := linkedSocket(link); ok && own == inode {
			return true
		}
	}
	return false
}

func linkedSocket(link string) (string, bool) {
	target, _ := os.Readlink(link) // the file may have been closed
	return strings.CutPrefix(strings.TrimSuffix(target, "]"), "socket:[")
}

// readProc returns the text of a file, or "" if the file has disappeared.
func readProc(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}
