package cli

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk/client"
)

// Env gives a command its standard streams and its access to the servers.
type Env struct {
	Stdin io.Reader
	Out   *Output
	Conn  *Connection
	Admin *AdminClient

	profile string // value of --profile; "" selects the user's default profile
}

// NewEnv returns an Env with these streams. [Env.AddFlags] and [Env.LoadSettings] fill in its settings.
func NewEnv(stdin io.Reader, stdout, stderr io.Writer) *Env {
	conn := &Connection{
		stderr: stderr, onWarning: warningPrinter(stderr), sources: make(map[string]source),
		demands: new(certificateDemands), asked: new(sync.Map),
	}
	conn.unanswered = new(atomic.Bool)
	return &Env{Stdin: stdin, Out: &Output{Stdout: stdout, Stderr: stderr}, Conn: conn, Admin: &AdminClient{conn: conn}}
}

// Note tells the user something about the connection, on standard error.
func (c *Connection) Note(text string) { fmt.Fprintln(c.stderr, "note:", text) }

// Action returns a cobra RunE function that calls body in a new session, within --timeout. An error of body counts as a
// failed operation.
func (e *Env) Action(body func(ctx context.Context, c *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx, cancel := timeout.With(cmd.Context(), e.Conn.Timeout)
		defer cancel()
		return Fail(e.WithClient(ctx, func(c *client.Client) error { return body(ctx, c, args) }))
	}
}

// WithClient opens a session, calls body, and closes the session. If the server was silent or failed, it adds the server's
// reason to the error.
func (e *Env) WithClient(ctx context.Context, body func(*client.Client) error) error {
	return e.Admin.ExplainFailure(ctx, e.Conn.withSession(ctx, body))
}
