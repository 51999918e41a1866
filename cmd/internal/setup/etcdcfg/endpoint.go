package etcdcfg

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// endpoint is one of etcd's URLs with a TCP port.
type endpoint struct {
	tls  bool
	host string
	port int
}

func (p endpoint) address() string { return net.JoinHostPort(p.host, strconv.Itoa(p.port)) }

// String returns the URL.
func (p endpoint) String() string {
	if p.tls {
		return "https://" + p.address()
	}
	return "http://" + p.address()
}

// isLocal reports whether only the same machine reaches the endpoint.
func (p endpoint) isLocal() bool {
	ip, err := netip.ParseAddr(p.host)
	return p.host == "localhost" || err == nil && ip.IsLoopback()
}

// isWildcard reports whether the endpoint stands for all interfaces.
func (p endpoint) isWildcard() bool {
	ip, err := netip.ParseAddr(p.host)
	return p.host == "" || err == nil && ip.IsUnspecified()
}

// endpoints parses a list of URLs in the value of e. It notes and skips Unix sockets, and fails if nothing else is there.
func (t *translation) endpoints(e *entry, list string) (found []endpoint) {
	for _, text := range items(list) {
		if strings.HasPrefix(text, "unix:") || strings.HasPrefix(text, "unixs:") {
			t.note(e, "%s is left out: Grove does not listen on Unix sockets", text)
			continue
		}
		u, err := url.Parse(text)
		if err != nil {
			u = &url.URL{}
		}
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Path != "" || u.User != nil {
			t.fail(e.errorf("%.80q is not http://HOST:PORT or https://HOST:PORT", e.redactItem(text)))
			continue
		}
		found = append(found, endpoint{tls: u.Scheme == "https", host: u.Hostname(), port: int(port)})
	}
	if len(found) == 0 {
		t.fail(e.errorf("Grove needs a URL with a TCP port: give one with -D %s=URL", e.flag))
		return []endpoint{{}}
	}
	return found
}

// choose returns the endpoint for a key that takes one address, and notes the others. It prefers one that other machines
// reach, and then one with TLS.
func (t *translation) choose(e *entry, key string) endpoint {
	all := t.endpoints(e, e.value)
	rank := func(p endpoint) (n int) {
		if !p.isLocal() {
			n += 2
		}
		if p.tls {
			n++
		}
		return n
	}
	best := slices.MaxFunc(all, func(a, b endpoint) int { return rank(a) - rank(b) })
	for _, p := range all {
		samePort := p.tls == best.tls && p.port == best.port
		switch {
		case p == best, samePort && best.isWildcard():
		case samePort && key != "etcd.advertise":
			t.note(e, "%s is left out: %s takes one address, or no host for all interfaces", p, key)
		default:
			t.note(e, "%s is left out: %s takes one address", p, key)
		}
	}
	return best
}

// shift returns an endpoint with Grove's port, and keeps other settings from taking either port.
func (t *translation) shift(p endpoint) endpoint {
	if p.port == 0 {
		return p
	}
	t.ports = append(t.ports, p.port, p.port+t.PortOffset)
	p.port += t.PortOffset
	if p.port > 65535 {
		t.fail(fmt.Errorf("--port-offset: %d is not a port", p.port))
	}
	return p
}
