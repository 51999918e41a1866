package conform

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/shell"
)

// address is the host and port of where the program says that it serves, "" when there are none.
func (t *trial) address() string {
	where := t.where
	if u, err := url.Parse(where); err == nil && u.Host != "" {
		where = u.Host
	}
	if _, _, err := net.SplitHostPort(where); err != nil {
		return ""
	}
	return where
}

// hasTCP reports whether the program says at which TCP address it serves.
func (t *trial) hasTCP() bool { return t.address() != "" && !strings.HasPrefix(t.where, "udp") }

// connect opens a connection as a client would. The caller hangs up.
func (t *trial) connect(ctx context.Context) (net.Conn, error) {
	if !t.hasTCP() {
		return nil, none("the program reports no TCP address, so this check needs --client")
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var dialer net.Dialer
	return dialer.DialContext(ctx, "tcp", t.address())
}

// visit plays so many clients at once: those of the subject, or some that connect, wait a little and hang up.
func (t *trial) visit(ctx context.Context, clients int) error {
	errs := make([]error, clients)
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() { errs[i] = t.play(ctx) })
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return t.because(ctx, err)
		}
	}
	return nil
}

// because is why the program has ended, if that is what its clients suffer from: they may see it first.
func (t *trial) because(ctx context.Context, err error) error {
	select {
	case <-t.run.ended:
		err, _ = t.run.over()
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
	return err
}

func (t *trial) play(ctx context.Context) error {
	if len(t.subject.Client) > 0 {
		t.witness.findings.began.Store(true)
		return t.command(ctx)
	}
	conn, err := t.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	select {
	case <-time.After(200 * time.Millisecond): // to be seen
	case <-ctx.Done():
	}
	return nil
}

// command runs the subject's client.
func (t *trial) command(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, t.subject.Client[0], t.subject.Client[1:]...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "GROVE_USER=") || strings.HasPrefix(variable, "GROVE_PASSWORD=")
	})
	cmd.Env = append(append(cmd.Env, t.login...), "GROVE_WHERE="+t.where, "GROVE_ADDRESS="+t.address())
	cmd.WaitDelay = time.Second
	out, err := runAndEndChildren(cmd)
	if err != nil {
		return fmt.Errorf("client: %w: %s", errors.Join(err, ctx.Err()), shell.Excerpt(string(out), 600))
	}
	return nil
}
