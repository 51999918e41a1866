package simtest

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"
)

// The network chooses free ports from this range, as Linux does.
const (
	firstPort = 32768
	portCount = 28232
)

// loopback is the network of one machine in memory. All its addresses share one set of ports.
type loopback struct {
	mu        sync.Mutex        // guards the fields below, and the queues of the listeners
	listeners map[int]*listener // the open ones, by port
	chosen    int               // counts the ports that the network has chosen
}

func newLoopback() *loopback { return &loopback{listeners: make(map[int]*listener)} }

// Listen implements Network.
func (n *loopback) Listen(_ context.Context, _, address string) (net.Listener, error) {
	addr, err := parseAddress(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if addr.Port == 0 {
		addr.Port = n.choosePort()
	}
	if n.listeners[addr.Port] != nil {
		return nil, opError("listen", addr, os.NewSyscallError("bind", syscall.EADDRINUSE))
	}
	l := &listener{loopback: n, addr: addr, changed: sync.NewCond(&n.mu)}
	n.listeners[addr.Port] = l
	return l, nil
}

// DialContext implements Network. It does not wait for Accept.
func (n *loopback) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	addr, err := parseAddress(address)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[addr.Port]
	if l == nil || !l.addr.IP.IsUnspecified() && !l.addr.IP.Equal(addr.IP) {
		return nil, opError("dial", addr, os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	client, server := connect(&net.TCPAddr{IP: addr.IP, Port: n.choosePort()}, addr)
	l.queue = append(l.queue, server)
	l.changed.Signal()
	return client, nil
}

// choosePort returns the next port of the range without a listener, if there is one. The caller holds mu.
func (n *loopback) choosePort() int {
	for range portCount {
		if n.chosen++; n.listeners[firstPort+n.chosen%portCount] == nil {
			break
		}
	}
	return firstPort + n.chosen%portCount
}

// parseAddress reads host:port without a name server, so the only known name is localhost.
func parseAddress(address string) (*net.TCPAddr, error) {
	host, digits, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("address %s: invalid port", address)
	}
	switch host {
	case "":
		host = "0.0.0.0"
	case "localhost":
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, uint16(port))), nil
}

func opError(op string, addr net.Addr, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: addr, Err: err}
}

// listener is an open port. It has the method DialContext of its network, with which a member dials the other members.
type listener struct {
	*loopback
	addr    *net.TCPAddr
	queue   []*conn    // the connections that wait for Accept
	changed *sync.Cond // wakes Accept
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for ; l.listeners[l.addr.Port] == l; l.changed.Wait() {
		if len(l.queue) > 0 {
			first := l.queue[0]
			l.queue = l.queue[1:]
			return first, nil
		}
	}
	return nil, opError("accept", l.addr, net.ErrClosed)
}

// Close implements net.Listener. It closes the connections that wait for Accept.
func (l *listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.listeners[l.addr.Port] != l {
		return opError("close", l.addr, net.ErrClosed)
	}
	delete(l.listeners, l.addr.Port)
	for _, c := range l.queue {
		_ = c.Close() // fails only the second time
	}
	l.queue = nil
	l.changed.Broadcast()
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }
