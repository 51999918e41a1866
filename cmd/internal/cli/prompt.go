package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// HasTerminal reports whether standard input is a terminal, so that the command can ask the user.
func (e *Env) HasTerminal() bool { return IsTerminal(e.Stdin) }

// Ask prints a prompt, and returns the line that the user types. The caller has checked [Env.HasTerminal].
func (e *Env) Ask(ctx context.Context, prompt string) (string, error) {
	fmt.Fprint(e.Out.Stderr, prompt)
	return awaitInput(ctx, func() (string, error) { return bufio.NewReader(e.Stdin).ReadString('\n') }) // a terminal gives one line a read
}

// AskHidden is Ask for a secret. After an interrupt it turns the echo on again.
func (e *Env) AskHidden(ctx context.Context, prompt string) (string, error) {
	terminal := int(e.Stdin.(*os.File).Fd())
	before, err := term.GetState(terminal)
	if err != nil {
		return "", err
	}
	fmt.Fprint(e.Out.Stderr, prompt)
	defer fmt.Fprintln(e.Out.Stderr)
	line, err := awaitInput(ctx, func() (string, error) {
		line, err := term.ReadPassword(terminal)
		return string(line), err
	})
	if ctx.Err() != nil {
		err = errors.Join(err, term.Restore(terminal, before))
	}
	return line, err
}

// ReadInputLine returns the only line of standard input, which may be empty.
func (e *Env) ReadInputLine(ctx context.Context) (string, error) {
	return awaitInput(ctx, func() (string, error) {
		data, err := io.ReadAll(io.LimitReader(e.Stdin, 8*access.MaxPassword))
		if err != nil {
			return "", err
		}
		text, err := textfile.Decode("standard input", data)
		if err == nil && strings.Contains(textfile.Trim(text), "\n") {
			err = errors.New("standard input has more than one line")
		}
		if err != nil {
			return "", UsageError(err)
		}
		return text, nil
	})
}

// awaitInput returns the trimmed result of read. After an interrupt it leaves the read to the end of the process.
func awaitInput(ctx context.Context, read func() (string, error)) (string, error) {
	var text string
	done := make(chan error, 1)
	go func() {
		var err error
		text, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		if errors.Is(err, io.EOF) {
			err = errors.New("the input has ended without an answer")
		}
		return textfile.Trim(text), err
	case <-ctx.Done():
		return "", errors.New("interrupted")
	}
}
