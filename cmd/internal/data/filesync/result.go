package filesync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
)

// maxOutput limits Result.Output, in bytes.
const maxOutput = 2 << 10

// Result says what became of a version of the subtree. Versions that a later update has overtaken get no result.
type Result struct {
	Version int64
	Err     error  // nil if all files of the version are in place, and the check and the command have succeeded
	Output  string // the end of what the failed check or command has printed, as valid UTF-8
}

// conclude passes the result of the current version to Sync.Result, and returns its error. An interruption is no result.
func (w *writer) conclude(ctx context.Context, err error) error {
	r := Result{Version: w.version, Err: err}
	if failed, ok := errors.AsType[*programError](err); ok {
		r.Output = failed.output
	}
	repeated := w.last != nil && w.last.Version == r.Version && w.last.Output == r.Output && fmt.Sprint(w.last.Err) == fmt.Sprint(err)
	if w.Result != nil && !repeated && ctx.Err() == nil {
		w.last = &r
		w.Result(r)
	}
	return err
}

// run runs a program. It copies the output only for Sync.Result, because a daemon that inherits a pipe needs its reader.
func (s *Sync) run(ctx context.Context, program Program) error {
	if s.Result == nil {
		return program(ctx, nil)
	}
	var output tail
	if err := program(ctx, &output); err != nil {
		return &programError{err, output.String()}
	}
	return nil
}

// programError is the failure of a program, with the end of its output.
type programError struct {
	error
	output string
}

// Unwrap returns the failure.
func (e *programError) Unwrap() error { return e.error }

// tail keeps the last maxOutput bytes.
type tail struct {
	mu   sync.Mutex // guards data
	data []byte
}

// Write implements io.Writer.
func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, p...)
	t.data = t.data[max(0, len(t.data)-maxOutput):]
	return len(p), nil
}

// String returns the bytes as valid UTF-8.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.ToValidUTF8(string(t.data), "")
}
