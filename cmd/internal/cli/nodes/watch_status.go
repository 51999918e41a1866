package nodes

import (
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// The reasons why a watch may have missed events.
const (
	gapSession    = "the session has ended"
	gapPermission = "the read permission was missing"
	gapServer     = "permissions have changed, or the server cannot replay the events"
	gapUnread     = "the output was not read in time"
)

// checkInterval returns the time between two reads of a watched node. A client that has lost its role gets no event.
func checkInterval(c *client.Client) time.Duration { return c.SessionTimeout() / 3 }

// watchStatus reports when a watch starts, loses or regains its permission, or may have missed events. It outlives sessions.
type watchStatus struct {
	out       *cli.Output
	path      string
	recursive bool

	started bool
	denied  bool
	gap     string // the reason to report after the next successful read, or ""
}

// noteRead takes the result of a read that has followed the setting of the watch. It returns an error that ends the watch.
func (s *watchStatus) noteRead(err error) error {
	switch {
	case s.started && errors.Is(err, sdk.CodeNoAuth):
		if !s.denied {
			fmt.Fprintln(s.out.Stderr, "warning: read permission lost:", err)
		}
		s.denied = true
		return nil
	case err != nil:
		return err
	case !s.started:
		_, err = fmt.Fprintln(s.out.Stderr, "watching", s.path)
	case s.denied:
		fmt.Fprintln(s.out.Stderr, "read permission regained for", s.path)
		err = s.printGap(s.path, gapPermission)
	case s.gap != "":
		err = s.printGap(s.path, s.gap)
	}
	s.started, s.denied, s.gap = true, false, ""
	return err
}

// printGap says that events of a path may be missing. Without --recursive it leaves standard output alone, because scripts
// expect only the four kinds of node events there.
func (s *watchStatus) printGap(path, reason string) error {
	event := struct {
		Event  string `json:"event"`
		Path   string `json:"path"`
		Reason string `json:"reason"`
	}{"EventsMissed", path, reason}
	warnings := cli.Output{Stdout: s.out.Stderr, JSON: s.out.JSON && !s.recursive}
	_ = warnings.Print(fmt.Sprintf("warning: may have missed events of %s: %s", path, reason), event)
	if !s.recursive {
		return nil
	}
	return s.out.Print(event.Event+" "+path, event)
}
