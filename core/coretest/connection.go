package coretest

import (
	"cmp"
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

var errNotRunning = errors.New("the node does not run")

// connection is the session of a client at a process. It carries nothing while the process is paused, or once it is dead.
type connection struct {
	sdk.Session
	process *process
	syncer  sdk.Host
}

// connect opens or resumes a session at a node.
func (c *Cluster) connect(ctx context.Context, i int, login sdk.Login) (*connection, error) {
	c.mu.Lock()
	n, p := c.seats[i].node, c.seats[i].process
	c.mu.Unlock()
	if n == nil {
		return nil, errNotRunning
	}
	conn := &connection{process: p, syncer: n}
	err := conn.pass(ctx)
	if err != nil {
		return nil, err
	}
	conn.Session, err = n.Open(ctx, login)
	if lost := conn.pass(ctx); lost != nil {
		if err == nil {
			_ = conn.Close() // never fails
		}
		return nil, lost
	}
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// pass waits until the connection carries a message.
func (c *connection) pass(ctx context.Context) error {
	if !c.process.awaitResume(ctx.Done()) {
		return cmp.Or(ctx.Err(), errNotRunning)
	}
	return nil
}

// sync brings the node up to date by the read index.
func (c *connection) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := c.pass(ctx); err != nil {
		return err
	}
	return c.syncer.Sync(ctx)
}

// Submit implements sdk.Session.
func (c *connection) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	if err := c.pass(ctx); err != nil {
		return err
	}
	return c.Session.Submit(ctx, cookie, op)
}

// Next implements sdk.Session.
func (c *connection) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	n, err := c.Session.Next(ctx, dst)
	if lost := c.pass(ctx); lost != nil {
		return 0, lost
	}
	return n, err
}
