package conform

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk/plugin"
)

// byHand: without a host the program says that it is a plugin, and ends with a failure.
func byHand(ctx context.Context, t *trial) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, t.subject.Path, t.subject.Args...)
	cmd.Env = append(os.Environ(), t.subject.Env...)
	cmd.WaitDelay = time.Second
	out, err := runAndEndChildren(cmd)
	exit, failed := errors.AsType[*exec.ExitError](err)
	if ctx.Err() != nil || !failed || !exit.Exited() { // the check fails, and shows this
		slog.New(t.said).Info(string(out))
	}
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("the program still runs %v after it was started by hand; it must say what it is and fail", t.timeout)
	case cmd.Process == nil: // the server's way of starting a program explains the cause
		return cmp.Or(plugin.New(plugin.Command{Path: t.subject.Path, Log: slog.New(t.said)}).CheckSettings(ctx), err)
	case err != nil && !failed:
		return err
	case !failed || !exit.Exited():
		return fmt.Errorf("the program was started by hand and ended with %v; it must say what it is and fail", cmd.ProcessState)
	case len(strings.TrimSpace(string(out))) == 0:
		return errors.New("the program was started by hand and did not say what it is")
	}
	return nil
}

// handshake: the program is started by a server, and they understand each other.
func handshake(ctx context.Context, t *trial) error {
	t.run = t.start(ctx, t.subject.Settings)
	err := until(ctx, 2*patience, func() bool {
		_, over := t.run.over()
		return over || !t.run.client.Usage().Since.IsZero()
	})
	if ended, over := t.run.over(); over && t.run.client.Usage().Since.IsZero() {
		return ended
	}
	if errors.Is(err, errPatience) {
		return fmt.Errorf("the program does not complete the handshake within %v", 2*patience)
	}
	return err
}

// ready: the program takes its settings and serves. It need not say where.
func ready(ctx context.Context, t *trial) error { return t.untilReady(ctx) }

// The check of the life cycle sends clients in waves. A pool, such as sdk.CallerPool, may keep two sessions for each client
// of a wave. A program that forgets the sessions of its clients has more after all waves.
const (
	waveClients = 8
	waves       = 5
	pooled      = 2 * waveClients
)

// lifeCycle checks that the program opens sessions for its clients, and that their number does not grow with the clients
// that have gone.
func lifeCycle(ctx context.Context, t *trial) error {
	opened := t.witness.Counts().Opened
	if err := t.visit(ctx, 1); err != nil {
		return err
	}
	before, clients := t.witness.sessions(), 0
	for clients == 0 || clients < waves*waveClients && t.witness.sessions() > before {
		if err := t.visit(ctx, waveClients); err != nil {
			return err
		}
		clients += waveClients
	}
	err := until(ctx, t.timeout, func() bool { return t.witness.sessions() <= before+pooled })
	switch {
	case err != nil:
		return fmt.Errorf("%d sessions are open %v after the last of %d clients has disconnected, and %d after the first client",
			t.witness.sessions(), t.timeout, 1+clients, before)
	case t.witness.Counts().Opened == opened && before == 0:
		return none("the program opened no session for its clients")
	}
	return t.alive()
}

// alive is how a check ends that the program should survive.
func (t *trial) alive() error {
	if ended, over := t.run.over(); over {
		return ended
	}
	return nil
}

// order: clients get the right answers too when those come slowly and one at a time.
func order(ctx context.Context, t *trial) error {
	if len(t.subject.Client) == 0 {
		return none("this check needs --client")
	}
	t.witness.Delay(3 * time.Millisecond)
	defer t.witness.Delay(0)
	if err := t.visit(ctx, 4); err != nil {
		return err
	}
	return t.alive()
}

// warnings: the program reports no fault to 'grove doctor' after its first clients, such as a failed Python callback.
func warnings(_ context.Context, t *trial) error {
	if text := t.run.client.Warning(); text != "" {
		return warning("the program warns: " + text)
	}
	return nil
}

// leaderChange: all sessions and feeds end, and the program serves those who come after. It may end, and be started again.
func leaderChange(ctx context.Context, t *trial) error {
	since, followed := len(t.witness.followed(0)), t.witness.feeds() > 0
	if conn, err := t.connect(ctx); err == nil {
		defer conn.Close()
	}
	t.witness.Drop()
	if followed {
		_ = t.awaitRecovery(ctx, func() bool { return len(t.witness.followed(since)) > 0 }) // resume judges the feed
	}
	if err := t.again(ctx); err != nil {
		return err
	}
	err := t.visitIfAny(ctx)
	if t.alive() == nil {
		return err
	}
	if err := t.again(ctx); err != nil {
		return err
	}
	return t.visitIfAny(ctx)
}

// settings: a key that the program does not know is refused, as otherwise a misspelt one would be without effect.
func settings(ctx context.Context, t *trial) error {
	keys := map[string]any{}
	if len(t.subject.Settings) > 0 {
		if err := json.Unmarshal(t.subject.Settings, &keys); err != nil {
			return err
		}
	}
	keys["no_such_key"] = true
	raw, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	t.run = t.start(ctx, raw)
	defer t.stop()
	ended := t.untilReady(ctx)
	if _, over := t.run.over(); !over {
		return errors.New("the program accepts the unknown setting no_such_key")
	}
	if !strings.Contains(ended.Error(), "no_such_key") {
		return fmt.Errorf("the program refuses the unknown setting no_such_key, but does not name it: %w", ended)
	}
	return nil
}
