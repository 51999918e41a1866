package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// RewordWarnings makes the connection print the result of reason instead of the reason of a rule's warning.
func (c *Connection) RewordWarnings(reason func(path, reason string) string) {
	next := c.onWarning
	c.onWarning = func(w sdk.Warning) {
		w.Reason = reason(w.Path, w.Reason)
		next(w)
	}
}

// warningPrinter returns a function that prints a rule's warning about a write. Many goroutines may call it at once.
func warningPrinter(stderr io.Writer) func(sdk.Warning) {
	var mu sync.Mutex // guards stderr
	return func(w sdk.Warning) {
		mu.Lock()
		defer mu.Unlock()
		if !strings.Contains(w.Reason, w.Path) {
			w.Reason = w.Path + ": " + w.Reason
		}
		fmt.Fprintln(stderr, EscapeLine(stderr, w.String()))
	}
}
