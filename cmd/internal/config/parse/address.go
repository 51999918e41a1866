package parse

import (
	"fmt"
	"net"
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
