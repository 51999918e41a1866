package parse

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// Address returns an address HOST:PORT to listen on. An empty host means all interfaces, and port 0 a free port.
func Address(value any) (string, error) {
	s, err := Text(value)
	if err != nil {
		return "", err
	}
	_, _, err = HostPort(s)
	return s, err
}

// Addresses returns a list of addresses to connect to. Each needs a host and a port other than 0.
func Addresses(value any) ([]string, error) {
	items, err := List(value)
	if err != nil {
		return nil, err
	}
	for i, item := range items {
		items[i] = strings.TrimSpace(item)
		if host, port, err := HostPort(items[i]); err != nil || host == "" || port == 0 {
			return nil, fmt.Errorf("%q is not an address HOST:PORT", item)
		}
	}
	return items, nil
}

// HostPort splits an address HOST:PORT.
func HostPort(s string) (host string, port uint64, err error) {
	host, digits, err := net.SplitHostPort(s)
	if err == nil {
		port, err = strconv.ParseUint(digits, 10, 16)
	}
	if err != nil {
		err = fmt.Errorf("%q is not an address HOST:PORT", s)
	}
	return host, port, err
}

// IsWildcard reports whether an address means all interfaces. A server can listen on it, but nothing can connect to it.
func IsWildcard(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// The usual ports, which a command adds to a host without one.
const (
	PlainPort  = "2181" // for ZooKeeper's clients
	SecurePort = "2281" // likewise, with TLS
	PeerPort   = "2888"
	AdminPort  = "9180"
)

// WithPorts adds a port to each HOST and SCHEME://HOST in a list with commas. An IPv6 address needs no brackets. It
// leaves all other items as they are, also the wrong ones.
func WithPorts(list, port string) string {
	items := strings.Split(list, ",")
	for i, item := range items {
		item = strings.TrimSpace(item)
		host := item
		if _, after, isURL := strings.Cut(item, "://"); isURL {
			host = after
		}
		if bare := strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"); isHost(bare) {
			items[i] = strings.TrimSuffix(item, host) + net.JoinHostPort(bare, port)
		}
	}
	return strings.Join(items, ",")
}

// isHost reports whether a text is a name or an IP address. A number is neither: the user has meant a port.
func isHost(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil || strings.Trim(text, "0123456789") != "" && !strings.ContainsAny(text, ":/@[]= ")
}

// BeyondLoopback reports whether other machines may reach a port that listens at HOST:PORT. It returns false for "".
func BeyondLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && host != "localhost" && !net.ParseIP(host).IsLoopback()
}
