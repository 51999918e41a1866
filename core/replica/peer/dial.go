package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/hosts"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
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

// hostsInterval is the time between two looks at the members' host names.
const hostsInterval = time.Second

// unconfirmedTimeout limits a dial to an address that DNS has not confirmed, and every dial to a pod. The address of a
// deleted pod leads nowhere, and the next dial may find the new pod.
const unconfirmedTimeout = time.Second

var errNoAddress = errors.New("the host has no address")

// connect connects to the address of a member, and calls greet. If DNS does not answer for a host name, it tries where the
// host was last. It gives up when ctx ends or the port is closed.
func (p *Port) connect(ctx context.Context, to cluster.Member, greet func(net.Conn) error) (net.Conn, error) {
	if p.RaftAllowed() && p.isRetired(p.Cluster()) {
		return nil, errRetired
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	name := hosts.Name(to.Addr)
	if name == "" || p.hosts == nil {
		dialed, err := p.dialTCP(ctx, to.Addr)
		if err != nil {
			return nil, err
		}
		return p.open(ctx, dialed, to.Addr, greet)
	}
	found := p.hosts.Resolve(ctx, name)
	_, port, _ := net.SplitHostPort(to.Addr) // it has a name, so it can be split
	return dialFirst(ctx, p.sources(name, found, to.ID != ""), func(ctx context.Context, addresses source) (net.Conn, error) {
		var targets []string
		for _, ip := range addresses(ctx) {
			targets = append(targets, net.JoinHostPort(ip.String(), port))
		}
		if len(targets) == 0 {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: cmp.Or(found.Err, errNoAddress)}
		}
		dialing := ctx
		if found.Err != nil || p.pods != nil {
			var stop context.CancelFunc
			dialing, stop = context.WithTimeout(ctx, unconfirmedTimeout)
			defer stop()
		}
		dialed, err := dialFirst(dialing, targets, p.dialTCP)
		if err != nil {
			return nil, notThere(found.Err, err)
		}
		conn, err := p.open(ctx, dialed, to.Addr, greet)
		if isStranger(err) {
			return nil, notThere(found.Err, err)
		}
		return conn, err
	})
}

// source returns IP addresses at which a host may be.
type source func(context.Context) []netip.Addr

// sources lists where to look for a host, in order. named says that the greeting has the id of the receiver.
func (p *Port) sources(name string, found hosts.Answer, named bool) (list []source) {
	guess := found.Caller.IsValid() && named // only a greeting with an id proves that the guess is right
	if len(found.Addrs) > 0 || !guess {
		list = append(list, func(context.Context) []netip.Addr { return found.Addrs })
	}
	if guess {
		list = append(list, func(context.Context) []netip.Addr { return []netip.Addr{found.Caller} })
	}
	if p.pods != nil {
		tried := func(ip netip.Addr) bool { return slices.Contains(found.Addrs, ip) || guess && ip == found.Caller }
		list = append(list, func(ctx context.Context) []netip.Addr {
			return slices.DeleteFunc(slices.Clone(p.pods.Recent(ctx, name)), tried)
		})
	}
	return list
}

// LocatePods makes the port ask the API server for the address of a pod that does not answer where DNS says. DNS caches keep
// the address of a deleted pod, and the absence of a new pod. It is called once, before the first connection.
func (p *Port) LocatePods(set *cluster.StatefulSet) {
	if set == nil || set.Locate == nil {
		return
	}
	p.pods = hosts.New(p.ctx, func(ctx context.Context, name string) ([]netip.Addr, error) {
		pod, isPod := strings.CutSuffix(name, "."+set.Service)
		if !isPod {
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(ctx, QuickReply)
		defer cancel()
		addrs, err := set.Locate(ctx, pod)
		if err != nil && p.ctx.Err() == nil {
			p.logger.WarnSometimes("locate", "cannot read the address of a pod, so this member waits for DNS", "pod", pod, "error", err)
		}
		return addrs, err
	})
}

func (p *Port) dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return p.dialer.DialContext(ctx, "tcp", addr)
}

// notThere returns the error for a member that was not at an address. If DNS has failed, that is the cause: whoever has the
// last address now says nothing about the member.
func notThere(lookupErr, err error) error {
	if lookupErr == nil || errors.Is(lookupErr, hosts.ErrPending) {
		return err
	}
	return fmt.Errorf("%w, and at its last address: %v", lookupErr, err)
}

// isStranger reports whether another member, or a node of another cluster, has answered a greeting.
func isStranger(err error) bool {
	_, wrong := errors.AsType[*wrongMemberError](err)
	refusal, refused := errors.AsType[*refusalError](err)
	return wrong || refused && strings.HasPrefix(refusal.reply.Text, otherClusterText)
}

// KeepHosts makes the port look up the names of all members ahead of need, because followers first connect to each other in
// an election. It keeps their addresses in a data folder for the next start. It is called once, before the first connection.
func (p *Port) KeepHosts(dir string) {
	if p.hosts == nil {
		return
	}
	saved, err := hosts.Read(dir)
	if err != nil {
		p.logger.WarnSometimes("read hosts", "cannot read the members' last addresses, so this start needs DNS", "error", err)
	}
	p.hosts.Add(saved)
	p.running.Go(func() {
		for open := true; open; {
			open = sleep.For(p.ctx, sleep.ToNext(hostsInterval))
			known := p.hosts.Refresh(p.hostNames(func(cluster.Member) bool { return true }))
			if len(known) == 0 || maps.EqualFunc(known, saved, slices.Equal) {
				continue
			}
			if err := known.Write(dir); err != nil {
				p.logger.WarnSometimes("write hosts", "cannot save the members' addresses, so the next start may need DNS", "error", err)
				continue
			}
			saved = known
		}
	})
}

// LastAddresses returns the addresses of a member's host name that Port.KeepHosts has saved in a data folder.
func LastAddresses(dir, name string) []netip.Addr {
	saved, _ := hosts.Read(dir) // KeepHosts logs the error
	return saved[name]
}

// hostNames returns the host names of the wanted members.
func (p *Port) hostNames(wanted func(cluster.Member) bool) (names []string) {
	d := p.directory.Load()
	if d == nil {
		return nil
	}
	for _, m := range (*d).Members() {
		if !wanted(m) {
			continue
		}
		for _, addr := range (*d).Addresses(m) {
			if name := hosts.Name(addr); name != "" {
				names = append(names, name)
			}
		}
	}
	return names
}

// noteCaller notes from which address a member has connected.
func (p *Port) noteCaller(id string, conn net.Conn) {
	from, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if p.hosts == nil || err != nil {
		return
	}
	for _, name := range p.hostNames(func(m cluster.Member) bool { return m.ID == id }) {
		p.hosts.NoteCaller(name, from.Addr())
	}
}
