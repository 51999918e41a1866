package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/hosts"
)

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
