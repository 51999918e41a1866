package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// dialer makes connections for one session. One goroutine at a time uses it. A failover also calls resolve, patience,
// dialTCP and handshake.
type dialer struct {
	config Config
	memory *memory
	next   int       // server to try
	began  time.Time // when Dial was called

	last    endpoint  // of the latest TCP connection for the session
	first   []attempt // with which the next round begins
	lookup  func(ctx context.Context, network, host string) ([]netip.Addr, error)
	open    func(ctx context.Context, network, address string) (net.Conn, error)
	calling chan struct{} // holds one during a call of Config.Dial

	logins     logins
	renewedTLS atomic.Pointer[tls.Config] // the last result of Config.RenewTLS

	mu      sync.Mutex // guards session for those who ask its number
	session sdk.SessionInfo
}

// attempt is one try to connect.
type attempt struct {
	endpoint
	patience time.Duration // for each step of the way to a session
}

func newDialer(config Config, memory *memory) *dialer {
	config.Servers = slices.Clone(config.Servers)
	rand.Shuffle(len(config.Servers), func(i, j int) {
		config.Servers[i], config.Servers[j] = config.Servers[j], config.Servers[i]
	})
	d := &dialer{config: config, memory: memory, began: time.Now(), logins: logins{current: config.Auth, source: config.RenewAuth}}
	d.lookup, d.open = net.DefaultResolver.LookupNetIP, new(net.Dialer).DialContext
	d.calling = make(chan struct{}, 1)
	return d
}

func (d *dialer) sessionID() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.session.ID
}

// connect tries the servers in turn, with growing pauses between the rounds, until one gives the session or says that
// it is gone, or ctx ends. With giveUp it also ends after a round in which nobody even listened.
func (d *dialer) connect(ctx context.Context, giveUp bool) (*conn, error) {
	var last error // of the last round that the end of ctx did not cut short, or of the only one
	for wait := firstPause; ; wait = min(2*wait, longPause) {
		if err := d.logins.renew(); err != nil {
			return nil, err
		}
		conn, deaf, err := d.round(ctx)
		err = d.logins.endRound(err, d.session.Timeout)
		switch {
		case err == nil:
			return conn, nil
		case errors.Is(err, errReplaced):
			last = err
		case final(err), giveUp && deaf && (last == nil || !isOver(ctx)):
			return nil, err
		case last == nil || !isOver(ctx):
			last = err
		}
		sleep.For(ctx, jitter(wait))
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w; last: %w", ctx.Err(), last)
		}
	}
}

// isOver reports whether ctx has ended or is past its deadline, which a socket may notice first.
func isOver(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	return ctx.Err() != nil || has && !time.Now().Before(deadline)
}

// final reports whether no server will give the session: it is gone, or the credentials are wrong.
func final(err error) bool {
	return errors.Is(err, sdk.CodeSessionExpired) || errors.Is(err, sdk.CodeAuthFailed) || errors.Is(err, sdk.CodeAuthRequired)
}

// round tries every server once. Deaf means that none took a connection, or only to refuse it in TLS.
// A busy server counts as deaf once Dial has waited long enough for it.
func (d *dialer) round(ctx context.Context) (c *conn, deaf bool, last error) {
	deaf = true
	busy := false
	for a := range d.attempts(ctx) {
		if last != nil && isOver(ctx) { // the next server would fail at once, and its error would hide the cause
			break
		}
		server := a.server
		nc, err := d.dial(ctx, a)
		if errors.Is(err, errBusy) {
			busy = true
			last = fmt.Errorf("connect to %s: %w", server, err)
			continue
		}
		if err != nil {
			err, _ = explainTLS(err, d.config.TLS != nil)
			last = fmt.Errorf("connect to %s: %w", server, err)
			continue
		}
		if c, err = d.login(ctx, nc, a.patience); err == nil {
			return c, false, nil
		}
		nc.Close()
		err, refused := explainTLS(err, false)
		deaf = deaf && refused
		last = fmt.Errorf("connect to %s: %w", server, err)
		if final(err) {
			break
		}
	}
	if busy && d.waitsForBusy(ctx) {
		deaf = false
	}
	return nil, deaf, last
}

// attempts yields the attempts of one round: those that a failover has chosen, and then each address of each server.
func (d *dialer) attempts(ctx context.Context) iter.Seq[attempt] {
	return func(yield func(attempt) bool) {
		servers, first := d.config.Servers, d.first
		d.first = nil
		for _, a := range first {
			d.next = (slices.Index(servers, a.server) + 1) % len(servers)
			if !yield(a) {
				return
			}
		}
		for range servers {
			endpoints := d.resolve(ctx, servers[d.next], d.last)
			d.next = (d.next + 1) % len(servers)
			for _, e := range endpoints {
				if !yield(attempt{e, d.patience(len(endpoints))}) {
					return
				}
			}
		}
	}
}

// waitsForBusy reports whether Dial tries a busy server again: until the deadline of ctx, or else for a session timeout.
func (d *dialer) waitsForBusy(ctx context.Context) bool {
	_, hasDeadline := ctx.Deadline()
	return hasDeadline || time.Since(d.began) < d.config.Timeout
}

// patience is how long one server may take over one step of the way to a session, if its name has that many addresses.
func (d *dialer) patience(addresses int) time.Duration {
	_, granted := d.memory.session()
	return max(minAttempt, cmp.Or(granted, d.config.Timeout)/time.Duration(max(addresses, len(d.config.Servers))))
}

// dial connects to a server for the session, and makes the TLS handshake if there is one.
func (d *dialer) dial(ctx context.Context, a attempt) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, a.patience)
	defer cancel()
	nc, err := d.dialTCP(ctx, a.address, a.patience, time.After(min(a.patience, minAttempt)/2))
	if err != nil {
		return nil, err
	}
	d.last = a.endpoint
	if d.config.Dial == nil { // otherwise the remote address may be that of a proxy
		d.last.address = nc.RemoteAddr().String()
	}
	return d.handshake(ctx, nc, a.server)
}

// dialTCP opens a connection. Config.Dial need not be safe for concurrent use, so its calls take turns, and callLimit is
// how long this call may keep the others waiting. Config.Dial may also ignore its context, so a call stops waiting for its
// turn when overdue delivers. A health check passes nil.
func (d *dialer) dialTCP(ctx context.Context, address string, callLimit time.Duration, overdue <-chan time.Time) (net.Conn, error) {
	if d.config.Dial == nil {
		return d.open(ctx, "tcp", address)
	}
	select {
	case d.calling <- struct{}{}:
		defer func() { <-d.calling }()
	case <-overdue:
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	return d.config.Dial(ctx, "tcp", address)
}

// handshake secures a connection if the client uses TLS. It closes the connection after an error.
func (d *dialer) handshake(ctx context.Context, nc net.Conn, server string) (net.Conn, error) {
	if d.config.TLS == nil {
		return nc, nil
	}
	config := d.currentTLS().Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(server)
	}
	secure, began := tls.Client(nc, config), time.Now()
	if err := secure.HandshakeContext(ctx); err != nil {
		nc.Close()
		if errors.Is(err, context.DeadlineExceeded) || isHangUp(err) && time.Since(began) >= busyWait {
			return nil, fmt.Errorf("%w; %w", err, errBusy)
		}
		return nil, err
	}
	return secure, nil
}

// currentTLS returns the configuration for the next handshake of a client that uses TLS.
func (d *dialer) currentTLS() *tls.Config {
	if d.config.RenewTLS != nil {
		if config, err := d.config.RenewTLS(); err == nil && config != nil {
			d.renewedTLS.Store(config)
		}
	}
	return cmp.Or(d.renewedTLS.Load(), d.config.TLS)
}

// login asks for the session on a fresh connection, a new one the first time.
func (d *dialer) login(ctx context.Context, nc net.Conn, patience time.Duration) (*conn, error) {
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer stop()
	line := &patient{Conn: nc, limit: patience}
	asked := time.Now()
	if _, err := line.Write(wire.AppendConnectRequest(nil, d.request())); err != nil {
		return nil, err
	}
	progress := &progress{source: line}
	frames := wire.NewReader(progress, replyLimit)
	body, err := frames.Next()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoSession, err)
	}
	var answer wire.ConnectResponse
	if err := wire.DecodeConnectResponse(body, &answer); err != nil {
		return nil, err
	}
	switch {
	case answer.TimeoutMillis > 0:
	case d.logins.hasAccount() && d.config.ReadOnly:
		return nil, fmt.Errorf("%w; a member that has restarted without a quorum admits no account", sdk.CodeSessionExpired)
	case d.logins.hasAccount():
		return nil, fmt.Errorf("%w, or its account was removed", sdk.CodeSessionExpired)
	default:
		return nil, sdk.CodeSessionExpired
	}
	timeout := d.agree(&answer)
	line.limit = max(line.limit, timeout*2/3) // the server hashes a password, and delays a failure
	if err := d.logins.send(line, frames); err != nil {
		return nil, err
	}
	d.memory.confirm(asked, timeout) // only now, so a client that cannot log in does not count on its locks
	line.limit = timeout * 2 / 3
	c := newConn(line, frames, timeout)
	c.progress = progress
	progress.replied(asked)
	c.limit = cmp.Or(max(d.config.RequestLimit, 0), c.limit)
	c.explainsReads.Store(d.logins.hasAccount())
	return d.prime(c), nil
}

func (d *dialer) request() *wire.ConnectRequest {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &wire.ConnectRequest{
		LastZxidSeen:  d.memory.zxid.Load(),
		TimeoutMillis: int32(min(d.config.Timeout.Milliseconds(), math.MaxInt32)),
		SessionID:     d.session.ID,
		ReadOnly:      d.config.ReadOnly,
		Password:      d.session.Password[:],
	}
}

func (d *dialer) agree(answer *wire.ConnectResponse) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.session = sdk.SessionInfo{
		ID:       answer.SessionID,
		Password: answer.Password,
		Timeout:  time.Duration(answer.TimeoutMillis) * time.Millisecond,
	}
	return d.session.Timeout
}

// prime puts in line what comes before any call: who we are, and what we watched on the connection before.
func (d *dialer) prime(c *conn) *conn {
	for _, a := range d.logins.current {
		if a.Scheme != schemeSASL && !a.isChecked() { // login has done that
			c.prime(wire.XidAuth, &sdk.Op{Kind: sdk.OpAuth, Scheme: a.Scheme, Data: a.Secret})
		}
	}
	d.memory.watches.expectReplay()
	batches := d.memory.continuity.beginRestore(d.memory.watches.batches(d.memory.zxid.Load()))
	c.restoring = len(batches) // before the first of them is sent
	for _, w := range batches {
		kind := sdk.OpSetWatches
		if len(w.Persistent)+len(w.Recursive) > 0 {
			kind = sdk.OpSetWatches2
		}
		c.prime(wire.XidSetWatches, &sdk.Op{Kind: kind, Watches: w})
	}
	return c
}

// jitter returns a random duration between half of d and d.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2) }
