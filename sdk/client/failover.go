package client

import (
	"context"
	"errors"
	"io"
	"net"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A failover divides the session timeout by these numbers. It leaves a silent server after about a third of the timeout,
// which is half of the time to Client.AliveUntil.
const (
	pingDivisor  = 12 // gives the time from the last reply to a ping
	replyDivisor = 6  // gives the time from that ping to the first health check
	checkDivisor = 20 // gives the time between two health checks of a server, and the head start of the current server
)

const (
	// balancerTries is how many connections the client opens to get past the silent member behind a load balancer.
	balancerTries = 4
	// reportLimit is how many bytes the client reads of the answer to a health check.
	reportLimit = 4 << 10
)

// servingMode matches the answer to "srvr" of a server that accepts writes.
var servingMode = regexp.MustCompile(`(?m)^Mode: (leader|follower|observer|standalone)$`)

// failover ends one connection early if its server is silent and another server is healthy.
//
// A shorter read timeout would make all clients of a slow cluster reconnect. Each of them would add a log entry and a login
// to the load, and lose the replies to its writes. So the connection stays open while the failover compares the servers
// with the four-letter word "srvr", which needs no session and which neither Grove nor ZooKeeper can disable.
type failover struct {
	dialer  *dialer
	conn    *conn
	current endpoint
	next    chan []attempt // of capacity one: gets the attempts to begin with, before the failover ends the connection
}

// run watches the connection from the first call of Client.AliveUntil, until ctx ends or the session must move.
func (f *failover) run(ctx context.Context) {
	select {
	case <-f.dialer.memory.needed:
	case <-ctx.Done():
	}
	timeout, progress := f.conn.expiry, f.conn.progress
	for ctx.Err() == nil {
		last, latency := progress.last()
		if wait := timeout/pingDivisor - time.Since(last); wait > 0 {
			sleep.For(ctx, wait)
			continue
		}
		silence, cancel := progress.whileSilent(ctx)
		f.conn.pingOnce()
		sleep.For(silence, min(max(timeout/replyDivisor, latency*3/2), timeout/3))
		if silence.Err() == nil {
			f.compareServers(silence)
		}
		<-silence.Done()
		cancel()
	}
}

// compareServers ends the connection if another server passes a health check well before the current server does. It
// returns when it has decided, or when ctx ends.
func (f *failover) compareServers(ctx context.Context) {
	var checks sync.WaitGroup // they end with ctx
	defer checks.Wait()
	ctx, stay := context.WithCancel(ctx)
	defer stay()
	servers, interval := f.dialer.config.Servers, f.conn.expiry/checkDivisor
	if len(servers) == 1 && len(f.dialer.resolve(ctx, servers[0], f.current)) == 1 {
		f.checkOnlyAddress(ctx)
		return
	}
	checks.Go(func() {
		f.awaitHealthy(ctx, f.current)
		stay()
	})
	sleep.For(ctx, interval)
	for _, server := range servers {
		checks.Go(func() {
			for _, e := range f.dialer.resolve(ctx, server, f.current) {
				if e.address == f.current.address || e.address == f.current.server {
					continue
				}
				checks.Go(func() {
					_, took := f.awaitHealthy(ctx, e)
					f.leave(ctx, took, attempt{e, f.dialer.patience(1)})
				})
			}
		})
	}
	<-ctx.Done()
}

// checkOnlyAddress replaces the comparison for a client with one address, which may be that of a load balancer. The client
// cannot tell which member answers there, so it ends the connection if any member of a cluster is healthy.
func (f *failover) checkOnlyAddress(ctx context.Context) {
	var checks sync.WaitGroup // they end with ctx
	defer checks.Wait()
	if f.conn.awaitsWrite() { // a healthy member may be slow to commit, and a move would lose the reply
		sleep.For(ctx, f.conn.expiry/replyDivisor)
	}
	searching, found := context.WithCancel(ctx)
	defer found()
	only, interval := endpoint{f.current.server, f.current.server}, f.conn.expiry/checkDivisor
	for range balancerTries {
		checks.Go(func() {
			mode, took := f.awaitHealthy(searching, only)
			found()
			if mode != "" && mode != "standalone" {
				f.leave(ctx, took, slices.Repeat([]attempt{{only, interval + 2*took}}, balancerTries-1)...)
			}
		})
		sleep.For(searching, interval/2)
	}
	<-searching.Done()
}

// leave ends the connection, unless ctx ends first. It waits longer after a health check that took long, because the cause
// may have delayed the current server too. The random part spreads the clients over the healthy servers.
func (f *failover) leave(ctx context.Context, took time.Duration, next ...attempt) {
	interval := f.conn.expiry / checkDivisor
	sleep.For(ctx, min(took, 2*interval)+jitter(interval/2))
	if ctx.Err() != nil {
		return
	}
	select {
	case f.next <- next:
		f.conn.fail()
	default:
	}
}

// firstAttempts returns the attempts with which the next connection begins, if the failover has ended this connection.
func (f *failover) firstAttempts() []attempt {
	select {
	case next := <-f.next:
		return next
	default:
		return nil
	}
}

// awaitHealthy repeats the health check of a server until it succeeds, and returns the server's mode and the duration of
// that check. The mode is empty if ctx has ended.
func (f *failover) awaitHealthy(ctx context.Context, e endpoint) (mode string, took time.Duration) {
	for ctx.Err() == nil {
		interval := f.conn.expiry / checkDivisor
		nc, err := f.dialer.dialTCP(ctx, e.address, interval, nil)
		if errors.Is(err, context.DeadlineExceeded) {
			interval *= 4 // leaves Config.Dial to the checks of the other servers
		} else if err == nil {
			began := time.Now()
			if mode := f.checkHealth(ctx, nc, e.server); mode != "" {
				return mode, time.Since(began)
			}
		}
		sleep.For(ctx, interval)
	}
	return "", 0
}

// checkHealth returns the mode of a server that accepts writes, and otherwise "". It closes the connection.
func (f *failover) checkHealth(ctx context.Context, nc net.Conn, server string) string {
	nc, err := f.dialer.handshake(ctx, nc, server)
	if err != nil {
		return ""
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if _, err := io.WriteString(nc, "srvr"); err != nil {
		return ""
	}
	report, _ := io.ReadAll(io.LimitReader(nc, reportLimit)) // a reset may follow a complete answer
	if match := servingMode.FindSubmatch(report); match != nil {
		return string(match[1])
	}
	return ""
}
