package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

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
