package cli

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/access/commonname"
)

// A member names a port that is bound to one interface by its IP address, which the member's certificate may lack. At an IP
// address, a command therefore also accepts a certificate for a host by which it knows the cluster's members.

// memberAddresses returns the addresses of --server, those of the profile, and those of the members that have reported.
func (c *Connection) memberAddresses() []string {
	addresses := slices.Concat(splitList(c.Servers), splitList(c.profile.Values["server"]))
	for address := range c.asked.Range {
		addresses = append(addresses, address.(string))
	}
	return addresses
}

// acceptMembers returns the TLS source for the addresses of a member's other port. It changes nothing for host names, or
// with --tls-name.
func (c *Connection) acceptMembers(current tlsSource, addresses []string) tlsSource {
	isIP := func(address string) bool { return net.ParseIP(hostOf(address)) != nil }
	ips := slices.DeleteFunc(slices.Clone(addresses), func(address string) bool { return !isIP(address) })
	if len(ips) == 0 || c.tls.serverName != "" || !c.speaksTLS() {
		return current
	}
	checkHost := func(certificate *x509.Certificate, name string) error {
		if name != "" { // TLS sends no name to an IP address
			return certificate.VerifyHostname(name)
		}
		isFor := func(address string) bool { return certificate.VerifyHostname(hostOf(address)) == nil }
		members := c.memberAddresses()
		if slices.ContainsFunc(ips, isRemote) { // the certificates of many unrelated servers name localhost
			members = slices.DeleteFunc(members, func(address string) bool { return IsLoopback(hostOf(address)) })
		}
		if slices.ContainsFunc(slices.Concat(ips, members), isFor) {
			return nil
		}
		return certificate.VerifyHostname(hostOf(ips[0]))
	}
	return func() *tls.Config {
		config := current()
		config.InsecureSkipVerify = true // VerifyConnection checks instead
		config.VerifyConnection = func(state tls.ConnectionState) error {
			return commonname.Verifier(current().RootCAs, checkHost)(state)
		}
		return config
	}
}

// isRemote reports whether the IP address of a port belongs to another machine.
func isRemote(address string) bool {
	ip := net.ParseIP(hostOf(address))
	own, _ := net.InterfaceAddrs() // without the list, only loopback is this machine
	return !ip.IsLoopback() && !slices.ContainsFunc(own, func(a net.Addr) bool {
		subnet, ok := a.(*net.IPNet)
		return ok && subnet.IP.Equal(ip)
	})
}

// hostOf returns the host of an address, whose port is optional.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}
