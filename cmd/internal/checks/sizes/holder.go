package sizes

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
)

// holdCommand is the first argument of a holder.
const holdCommand = "hold-sessions"

// holder is a process of this program that keeps the sessions of one member. So no process needs more file descriptors
// than a member does.
type holder struct {
	process *testcluster.Process
	output  *os.File
	lines   *bufio.Reader
}

// startHolder starts a holder, which the caller must close.
func startHolder(address string, sessions int) (*holder, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	output, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer input.Close() // the process has its own
	cmd := exec.Command(self, holdCommand, address, strconv.Itoa(sessions))
	cmd.Stdout, cmd.Stderr = input, os.Stderr
	process, err := testcluster.StartProcess(cmd)
	if err != nil {
		return nil, errors.Join(err, output.Close())
	}
	return &holder{process, output, bufio.NewReader(output)}, nil
}

// await returns when all sessions have connected once more.
func (h *holder) await() error {
	if err := h.output.SetReadDeadline(time.Now().Add(serverTimeout)); err != nil {
		return err
	}
	if _, err := h.lines.ReadString('\n'); err != nil {
		return fmt.Errorf("the sessions have not connected: %w", err)
	}
	return nil
}

func (h *holder) close() {
	h.process.Kill()
	_ = h.output.Close() // it was only read
}

// hold is the main function of a holder. It prints a line whenever all sessions have connected once more, and returns when
// one has failed.
func hold(address, sessions string) error {
	n, err := strconv.ParseInt(sessions, 10, 64)
	if err != nil {
		return err
	}
	var connects atomic.Int64
	connected := func() {
		if connects.Add(1)%n == 0 {
			fmt.Println("connected")
		}
	}
	turns, failed := make(chan struct{}, 64), make(chan error)
	for range n {
		go func() { failed <- new(session).keep(address, turns, connected) }() // ends with the process
	}
	return <-failed
}

// keep opens a session with an ephemeral node and a watch, and resumes it whenever its connection ends. It connects only
// while it has one of the turns.
func (c *session) keep(address string, turns chan struct{}, connected func()) error {
	for {
		known := c.Session.SessionID
		turns <- struct{}{}
		for c.connect(address) != nil {
			time.Sleep(100 * time.Millisecond)
		}
		<-turns
		path := fmt.Sprint("/session-", c.Session.SessionID)
		ops := []sdk.Op{{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModeEphemeral, ACL: openACL}, {Kind: sdk.OpExists, Path: path, Watch: true}}
		if known != 0 {
			ops = ops[1:]
		}
		if err := c.do(ops...); err != nil {
			return fmt.Errorf("the session %#x has failed: %w", known, err)
		}
		connected()
		c.idle()
	}
}

// idle pings until the connection ends, and closes it.
func (c *session) idle() {
	defer c.Socket.Close()
	for c.Socket.SetReadDeadline(time.Now().Add(10*time.Second)) == nil {
		_, err := c.Frames.Next()
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.do(sdk.Op{Kind: sdk.OpPing}) != nil {
			return
		}
	}
}
