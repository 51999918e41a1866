// Package clientip gives a client the address under which ACLs, links, limits and logs know it.
package clientip

import (
	"cmp"
	"net"
	"net/netip"

	"github.com/grove-coordination/grove/sdk"
)

// Of returns the IP address in the remote address of a connection: no port, no zone, and IPv4 as such even where it comes
// in an IPv6 socket. A client of localhost may pick either loopback address, so ::1 counts as 127.0.0.1. Of returns any
// other kind of address without its port.
func Of(remote string) string {
	at, err := netip.ParseAddrPort(remote)
	if err != nil {
		host, _, _ := net.SplitHostPort(remote) // "" if it has no port
		return cmp.Or(host, remote)
	}
	ip := at.Addr().Unmap().WithZone("")
	if ip == netip.IPv6Loopback() {
		return "127.0.0.1"
	}
	return ip.String()
}

// Identities returns what the remote address proves to an ACL. A client at ::1 has both loopback addresses.
func Identities(remote string) []sdk.Identity {
	who := []sdk.Identity{{Scheme: "ip", ID: Of(remote)}}
	if host, _, _ := net.SplitHostPort(remote); host == "::1" {
		who = append(who, sdk.Identity{Scheme: "ip", ID: host})
	}
	return who
}
