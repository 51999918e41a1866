package cli

import (
	"errors"
	"fmt"
	"io"
)

// Polling keeps a command that polls the admin port running through an outage.
type Polling struct {
	Stderr io.Writer

	started, down bool
}

// Check takes the result of a request, and reports the start and the end of an outage. It returns an error that ends the
// command: any error of the first request, and later the errors that no outage explains.
func (p *Polling) Check(err error) error {
	switch {
	case err == nil && p.down:
		fmt.Fprintln(p.Stderr, "connected again; the output may have a gap")
	case err == nil:
	case !p.started || !IsStarting(err) && !errors.Is(err, io.ErrUnexpectedEOF):
		return err
	case !p.down:
		fmt.Fprintln(p.Stderr, "warning: connection lost:", err)
	}
	p.started, p.down = true, err != nil
	return nil
}
