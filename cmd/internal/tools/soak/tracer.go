package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// diskCalls are the system calls with which a server writes and syncs its files.
const diskCalls = "pwrite64,fdatasync,fsync"

// tracer is a process of strace that delays the disk writes of a node. It works with the program of any release.
type tracer struct {
	output string // the file in which strace lists the delayed calls, and its own messages
	cancel context.CancelFunc
	ended  chan struct{}
}

// startTracer delays each write and sync of a node, until stop is called. With a file name it delays only the calls
// for that file.
func startTracer(n *node, delay time.Duration, file string) (*tracer, error) {
	if !n.Running() {
		return nil, fmt.Errorf("%s does not run", n.ID)
	}
	args := []string{"-f", "-y", "-s", "8192", "-p", strconv.Itoa(n.Pid()), "-e", "signal=none", "-e", "trace=" + diskCalls,
		"-e", fmt.Sprintf("inject=%s:delay_enter=%d", diskCalls, delay.Microseconds())}
	if file != "" {
		args = append(args, "-P", file)
	}
	output, err := os.Create(n.Dir + ".strace")
	if err != nil {
		return nil, err
	}
	defer output.Close() // the process has its own
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, "strace", args...)
	cmd.Stderr, cmd.WaitDelay = output, 5*time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Start(); err != nil {
		cancel()
		return nil, err
	}
	t := &tracer{output: output.Name(), cancel: cancel, ended: make(chan struct{})}
	go func() { // stop ends it
		_ = cmd.Wait() // says that it was ended
		close(t.ended)
	}()
	if !eventually(patience, func() bool { return t.saw(" attached") || t.hasEnded() }) || !t.saw(" attached") {
		t.stop()
		said, _ := os.ReadFile(t.output) // the error is clear without it
		return nil, errors.New("strace cannot attach to the node: " + string(bytes.Join(bytes.Fields(said), []byte(" "))))
	}
	return t, nil
}

// saw reports whether strace has printed one of the texts. It prints a call, with its file and data, before it delays it.
func (t *tracer) saw(texts ...string) bool {
	said, _ := os.ReadFile(t.output) // what cannot be read was not seen
	for _, text := range texts {
		if bytes.Contains(said, []byte(text)) {
			return true
		}
	}
	return false
}

func (t *tracer) hasEnded() bool {
	select {
	case <-t.ended:
		return true
	default:
		return false
	}
}

// stop ends strace. The call that it delays continues at once.
func (t *tracer) stop() {
	t.cancel()
	<-t.ended
}
