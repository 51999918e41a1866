package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Directory tells a port who the members are and where to look for them. Its methods do not wait.
type Directory interface {
	// Members lists the members.
	Members() []cluster.Member
	// Addresses lists the addresses at which a member may run, the most likely one first. The address of m is among them.
	Addresses(m cluster.Member) []string
}

// SetDirectory gives the port its directory. Without one it tries only the address that its caller names.
func (p *Port) SetDirectory(d Directory) { p.directory.Store(&d) }

// nextAddressAfter is how long a connection to one address of a member may take before the port tries the next one as well.
const nextAddressAfter = 100 * time.Millisecond

// dial opens a connection of a kind to a member, at the first of its addresses at which it answers. A member without an id
// is whichever node answers at the address.
func (p *Port) dial(ctx context.Context, kind byte, to cluster.Member, timeout time.Duration) (net.Conn, error) {
	addrs := []string{to.Addr}
	if d := p.directory.Load(); d != nil && to.ID != "" {
		addrs = (*d).Addresses(to)
	}
	conn, err := dialFirst(ctx, addrs, func(ctx context.Context, addr string) (net.Conn, error) {
		return p.dialAt(ctx, kind, cluster.Member{ID: to.ID, Addr: addr}, timeout)
	})
	if err == nil {
		p.countFor(to.ID, conn)
	} else if !errors.Is(ctx.Err(), context.Canceled) {
		p.Traffic(to.ID).Failures.Add(1)
	}
	return conn, err
}

// dialFirst dials the first address, and the others when that fails or is slow. It returns the connection that is ready
// first. Its goroutines have ended when it returns.
func dialFirst[A any](ctx context.Context, addrs []A, dial func(context.Context, A) (net.Conn, error)) (net.Conn, error) {
	if len(addrs) == 1 {
		return dial(ctx, addrs[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var other net.Conn
	var otherErr error
	failed, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		select {
		case <-failed:
		case <-time.After(nextAddressAfter):
		case <-ctx.Done():
			otherErr = ctx.Err()
			return
		}
		if other, otherErr = dialFirst(ctx, addrs[1:], dial); otherErr == nil {
			cancel()
		}
	}()
	conn, err := dial(ctx, addrs[0])
	if err == nil {
		cancel()
	} else {
		close(failed)
	}
	<-done
	switch {
	case err == nil && otherErr == nil:
		_ = other.Close()
	case otherErr == nil:
		return other, nil
	case errors.Is(otherErr, ErrOldRelease) && err != nil: // the member was found
		return nil, otherErr
	}
	return conn, err
}

// dialAt opens a connection of a kind to a member, at the address of to and no other.
func (p *Port) dialAt(ctx context.Context, kind byte, to cluster.Member, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errNoReply)
	defer cancel()
	if to.ID == "" {
		return p.connect(ctx, to, func(conn net.Conn) error { return p.sendKind(conn, kind) })
	}
	var greeted atomic.Int32 // connect may greet at several addresses of a host at once
	conn, err := p.connect(ctx, to, func(conn net.Conn) error {
		found, err := p.sendNames(conn, kind, to)
		if err == nil {
			greeted.Store(int32(found))
		}
		return err
	})
	if err != nil {
		p.warnWrongMember(err)
		return nil, err
	}
	if err := p.noteRelease(ctx, to, release(greeted.Load())); err != nil {
		abort(conn)
		return nil, err
	}
	return conn, nil
}

// sendKind sends the greeting of a connection without names.
func (p *Port) sendKind(conn net.Conn, kind byte) error {
	_, err := conn.Write(greeting(kind, p.Cluster()))
	return err
}

// open does the TLS handshake for addr on a new connection if there is TLS, and calls greet. It gives up when ctx ends.
func (p *Port) open(ctx context.Context, dialed net.Conn, addr string, greet func(net.Conn) error) (net.Conn, error) {
	raw := p.track(dialed)
	conn := net.Conn(raw)
	if p.tls != nil {
		conn = tls.Client(raw, p.tlsFor(addr)) // the first write does the handshake
	}
	keep := context.AfterFunc(ctx, func() { _ = raw.Close() })
	err := greet(conn)
	if keep() && err == nil {
		return conn, nil
	}
	_ = raw.Close()
	if _, wrong := errors.AsType[*wrongMemberError](err); wrong {
		return nil, err // it names the address
	}
	return nil, fmt.Errorf("peer %s: %w", addr, cmp.Or(context.Cause(ctx), err))
}

// tlsFor is the TLS configuration that expects the certificate of the node at addr.
func (p *Port) tlsFor(addr string) *tls.Config {
	if p.tls.ServerName != "" || p.tls.InsecureSkipVerify && p.tls.VerifyConnection == nil {
		return p.tls
	}
	config := p.tls.Clone()
	config.ServerName, _, _ = net.SplitHostPort(addr) // it was dialed, so it can be split
	if verify := config.VerifyConnection; verify != nil {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			state.ServerName = config.ServerName // Go leaves out an IP address
			return verify(state)
		}
	}
	return config
}
