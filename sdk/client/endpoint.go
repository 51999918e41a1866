package client

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
)

// endpoint is one address of an entry of Config.Servers.
type endpoint struct {
	server  string // the entry, which has the name for TLS and for errors
	address string // what the client dials
}

// resolve returns the endpoints of a server. A DNS name can stand for several members, and a dial of the name would always
// begin with the same member. So resolve lists the addresses in random order, with the address of last and the addresses
// of the other IP version at the end. It leaves any other name to the dial, which also reports a failed lookup.
func (d *dialer) resolve(ctx context.Context, server string, last endpoint) []endpoint {
	unresolved := []endpoint{{server, server}}
	used, err := netip.ParseAddrPort(last.address)
	if err != nil || d.config.Dial != nil {
		return unresolved
	}
	ctx, cancel := context.WithTimeout(ctx, minAttempt)
	defer cancel()
	host, port, _ := net.SplitHostPort(server)
	ips, _ := d.lookup(ctx, "ip", host)
	var fresh, tried, otherVersion []endpoint
	for _, i := range rand.Perm(len(ips)) {
		ip := ips[i].Unmap()
		switch e := (endpoint{server, net.JoinHostPort(ip.String(), port)}); {
		case e.address == last.address:
			tried = append(tried, e)
		case ip.Is4() == used.Addr().Is4():
			fresh = append(fresh, e)
		default:
			otherVersion = append(otherVersion, e)
		}
	}
	if len(fresh)+len(tried) < 2 {
		return unresolved
	}
	return slices.Concat(fresh, tried, otherVersion)
}
