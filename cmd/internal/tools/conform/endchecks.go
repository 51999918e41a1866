package conform

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// crash: the program is killed. Nothing of it is left in the core, and when it is started again it serves, and follows
// no later than it should.
func crash(ctx context.Context, t *trial) error {
	if err := t.again(ctx); err != nil {
		return err
	}
	followed := t.follower(ctx) == nil
	disturb := func() error {
		pid, err := t.pid(ctx)
		if err == nil {
			err = kill(pid)
		}
		if err != nil {
			return err
		}
		if err := until(ctx, patience, func() bool { _, over := t.run.over(); return over }); err != nil {
			return errors.New("the server does not notice that the program was killed") // which would be a fault of the host
		}
		if open := t.witness.Counts(); open.Sessions+open.Feeds > 0 {
			return fmt.Errorf("%d sessions and %d feeds are still open after the program was killed", open.Sessions, open.Feeds)
		}
		return nil
	}
	if followed {
		if err := t.followsAgain(ctx, disturb); err != nil {
			return err
		}
		return t.visitIfAny(ctx)
	}
	if err := disturb(); err != nil {
		return err
	}
	if err := t.again(ctx); err != nil {
		return fmt.Errorf("after the program was killed: %w", err)
	}
	return t.visitIfAny(ctx)
}

// drainTime is how long a program has to close what it opened before it is ended by force.
const drainTime = 10 * time.Second

// drain: asked to end, with a client connected, the program closes everything and ends in time. It should answer the
// requests in progress first.
func drain(ctx context.Context, t *trial) error {
	if conn, err := t.connect(ctx); err == nil {
		defer conn.Close()
	}
	pid, err := t.pid(ctx)
	if err != nil {
		return err
	}
	var took time.Duration
	inProgress := t.stopDuringRequest(ctx, sync.OnceFunc(func() {
		began := time.Now()
		t.stop()
		took = time.Since(began)
	}))
	switch {
	case t.said.forced() != "":
		return errors.New(t.said.forced())
	case took > drainTime:
		return fmt.Errorf("the program takes %v to end", took.Round(time.Millisecond))
	case alive(pid):
		return fmt.Errorf("process %d still runs", pid)
	}
	if open := t.witness.Counts(); open.Sessions+open.Feeds > 0 {
		return fmt.Errorf("the program has ended and left %d sessions and %d feeds open", open.Sessions, open.Feeds)
	}
	if conn, err := t.connect(ctx); err == nil {
		conn.Close()
		return errors.New("the program has ended, but its port is still open")
	}
	return inProgress
}
