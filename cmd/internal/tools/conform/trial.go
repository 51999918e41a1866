package conform

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// trial is one program under trial.
type trial struct {
	subject Subject
	node    *core.Node
	witness *witness
	safety  *safety // of all witnesses
	said    *said
	run     *run // the process that runs now, nil for none
	where   string
	login   []string // the variables with which the client logs in; nil for none
	follows bool     // the program had an open feed at the last check

	timeout         time.Duration // for the program to do what a check expects
	recoveryTimeout time.Duration // for the program to follow again after its feed has ended
}

func newTrial(subject Subject, node *core.Node) *trial {
	t := &trial{subject: subject, node: node, safety: &safety{}, said: &said{}, timeout: patience, recoveryTimeout: patience}
	t.witness = newWitness(node, t.safety)
	return t
}

// run is one run of the program.
type run struct {
	client *plugin.Client
	cancel context.CancelFunc
	ended  chan struct{} // closed when Serve has returned
	err    error         // of Serve, once ended is closed
}

// start starts the program with settings. It is not ready yet.
func (t *trial) start(ctx context.Context, settings []byte) *run {
	t.said.restart()
	witness := t.witness
	ctx, cancel := context.WithCancel(ctx)
	r := &run{cancel: cancel, ended: make(chan struct{}), client: plugin.New(plugin.Command{
		Name: "conform", Path: t.subject.Path, Args: t.subject.Args, Env: t.subject.Env, Settings: settings, Log: slog.New(t.said),
		HealthTimeout: healthTimeout,
	})}
	go func() { // ended by stop, or by the program
		defer close(r.ended)
		r.err = r.client.Serve(ctx, witness)
	}()
	return r
}

// stop ends what runs, and waits for it.
func (t *trial) stop() {
	if t.run != nil {
		t.run.cancel()
		<-t.run.ended
		t.run = nil
	}
}

// over reports whether the run has ended, and why.
func (r *run) over() (error, bool) {
	select {
	case <-r.ended:
		if r.err == nil {
			return errors.New("the program ended by itself"), true
		}
		return r.err, true
	default:
		return nil, false
	}
}

// begin starts the program, as a server does, and waits until it serves.
func (t *trial) begin(ctx context.Context) error {
	t.run = t.start(ctx, t.subject.Settings)
	return t.untilReady(ctx)
}

func (t *trial) untilReady(ctx context.Context) error {
	var why error
	err := until(ctx, t.timeout, func() bool {
		if _, over := t.run.over(); over {
			return true
		}
		t.where, why = t.run.client.Ready()
		return why == nil
	})
	if ended, over := t.run.over(); over {
		return ended
	}
	if err != nil {
		return fmt.Errorf("the program does not serve within %v: %w", t.timeout, why)
	}
	if t.where == "" && len(t.subject.Client) > 0 {
		// A program without sdk.Readier counts as ready before it listens. The checks report a client that never succeeds.
		_ = until(ctx, t.timeout, func() bool { _, over := t.run.over(); return over || t.command(ctx) == nil })
	}
	return t.alive()
}

// pid returns the id of the program's process, or why it has none. A signal to the id 0 would reach the checker itself.
func (t *trial) pid(ctx context.Context) (int, error) {
	if pid := t.run.client.Usage().PID; pid != 0 {
		return pid, nil
	}
	return 0, t.because(ctx, errors.New("the program has ended"))
}

// again waits until the program serves, and starts it again if it has ended.
func (t *trial) again(ctx context.Context) error {
	if _, over := t.run.over(); over {
		t.stop()
		return t.begin(ctx)
	}
	return t.untilReady(ctx)
}

// change writes so many changes of so many bytes, and returns the zxid of the last.
func (t *trial) change(ctx context.Context, times, size int) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	session, err := t.node.Open(ctx, sdk.Login{Timeout: patience})
	if err != nil {
		return 0, err
	}
	defer session.Close()
	ops := []sdk.Op{{Kind: sdk.OpCreate, Path: "/conform", ACL: inheritedACL()}}
	for i := range times {
		data := make([]byte, size)
		copy(data, fmt.Sprint(i))
		ops = append(ops, sdk.Op{Kind: sdk.OpSetData, Path: "/conform", Data: data, Version: sdk.AnyVersion})
	}
	replies, err := sdk.NewCaller(session).CallAll(ctx, ops...)
	for _, m := range replies {
		if m.Code != sdk.OK && m.Code != sdk.CodeNodeExists {
			return 0, fmt.Errorf("write a change for the program: %w", m.Code)
		}
	}
	if err != nil {
		return 0, fmt.Errorf("write a change for the program: %w", err)
	}
	return replies[len(replies)-1].Zxid, nil
}

// takes waits until the program was given everything up to zxid.
func (t *trial) takes(ctx context.Context, zxid int64) error {
	err := until(ctx, t.timeout, func() bool { _, over := t.run.over(); return over || t.witness.last() >= zxid })
	if ended, over := t.run.over(); over {
		return ended
	}
	if err != nil {
		return fmt.Errorf("the program has read the changes up to zxid %#x, and not to %#x, within %v", t.witness.last(), zxid, t.timeout)
	}
	return nil
}

// lingerTime is how long a feed may stay open after the client for which it was opened has gone.
const lingerTime = 300 * time.Millisecond

// follower is none for a program that follows nothing by itself.
func (t *trial) follower(ctx context.Context) error {
	wait := time.Second
	if t.follows {
		wait = t.timeout // it may pause before it follows again
	}
	open := until(ctx, wait, func() bool { return t.witness.feeds() > 0 }) == nil
	t.follows = open && (t.follows || until(ctx, lingerTime, func() bool { return t.witness.feeds() == 0 }) != nil)
	if !t.follows {
		return none("the program follows no changes while it has no client")
	}
	return nil
}

// awaitRecovery waits until done returns true. It starts the program again whenever that has ended, as a server does. After
// a second it plays a client, because a program may follow only on demand.
func (t *trial) awaitRecovery(ctx context.Context, done func() bool) error {
	const mostStarts = 3
	doneOrOver := func() bool { return done() || t.alive() != nil }
	for starts := 0; ; starts++ {
		err := until(ctx, time.Second, doneOrOver)
		if err != nil {
			_ = t.visitIfAny(ctx) // other checks judge the clients
			err = until(ctx, t.recoveryTimeout, doneOrOver)
		}
		ended := t.alive()
		if ended == nil {
			return err
		}
		if starts == mostStarts {
			return ended
		}
		if err := t.again(ctx); err != nil && t.alive() == nil {
			return err
		}
	}
}
