package datakey

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/shell"
)

const (
	// CommandTimeout is the time in which a command must print the keys.
	CommandTimeout = 30 * time.Second
	// MaxFileSize is the size of the largest key file, in bytes.
	MaxFileSize = 1 << 20

	maxErrorOutput = 1000 // bytes of a command's error output that a message shows
)

// Source says where the keys are. At most one field is set.
type Source struct {
	File    string
	Command []string // a program that prints the content of a key file, and its arguments
}

// Setting returns the key of the configuration that sets s.
func (s Source) Setting() string {
	if len(s.Command) > 0 {
		return "data.key_command"
	}
	return "data.key_file"
}

// Load returns the keys, or nil if s is not set.
func (s Source) Load(ctx context.Context) (*Keyring, error) {
	switch {
	case len(s.Command) > 0:
		content, err := run(ctx, s.Command, CommandTimeout)
		if err != nil {
			return nil, err
		}
		return Parse("its output", content)
	case s.File != "":
		content, err := ReadFile(s.File)
		if err != nil {
			return nil, err
		}
		return Parse(s.File, content)
	}
	return nil, nil
}

// ReadFile returns the content of a file with keys, which can be a pipe.
func ReadFile(name string) ([]byte, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Read(name, f)
}

// Read returns the content of a file with keys. It stops if that is too large.
func Read(name string, r io.Reader) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, MaxFileSize+1))
	if len(content) > MaxFileSize {
		return nil, fmt.Errorf("%s is no key file: it is larger than 1 MiB", name)
	}
	return content, err
}

// run returns the output of a command. An error does not show the arguments, which can have a secret.
func run(ctx context.Context, command []string, timeout time.Duration) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var output, errorOutput boundedBuffer
	cmd := exec.CommandContext(limited, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = &output, &errorOutput
	cmd.WaitDelay = time.Second // a child of the command, such as an agent, can keep the pipes open
	killChildrenToo(cmd)
	err := cmd.Run()
	switch {
	case output.overflowed:
		return nil, errors.New("its output is no key file: it is larger than 1 MiB")
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		if output.kept.Len() > 0 {
			return output.kept.Bytes(), nil
		}
		err = errors.New("it printed nothing")
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case limited.Err() != nil:
		err = fmt.Errorf("it did not end within %s", timeout)
	}
	message := "the command failed: " + Redact(err.Error())
	if said := shell.Excerpt(Redact(errorOutput.kept.String()), maxErrorOutput); said != "" {
		message += ": " + said
	}
	return nil, errors.New(message)
}

// boundedBuffer keeps at most MaxFileSize bytes, and fails when it gets more.
type boundedBuffer struct {
	kept       bytes.Buffer
	overflowed bool
}

// Write implements io.Writer.
func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.kept.Len()+len(p) > MaxFileSize {
		b.overflowed = true
		return 0, errors.New("it printed too much")
	}
	return b.kept.Write(p)
}
