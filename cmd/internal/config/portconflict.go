package config

import (
	"fmt"
	"net"
)

type listener struct{ key, address string }

// listeners returns the settings whose address a server must be able to open, unless the setting is off.
func (c *Config) listeners() []listener {
	all := []listener{
		{"listen.peer", c.Listen.Peer}, {"listen.admin", c.Listen.Admin}, {"listen.zookeeper", c.Listen.ZooKeeper},
		{"listen.zookeeper_tls", c.Listen.ZooKeeperTLS}, {"listen.http_tls", c.Listen.HTTPTLS}, {"etcd.listen", c.Etcd.Listen},
	}
	if c.Listen.HTTP != DefaultHTTP { // a server also starts if the default port is taken
		all = append(all, listener{"listen.http", c.Listen.HTTP})
	}
	if c.NATS.Embedded() {
		all = append(all, listener{"nats.listen", c.NATS.Listen})
	}
	for _, f := range c.Frontends {
		all = append(all, listener{"frontends: " + f.Name, f.Listen})
	}
	return all
}

// portConflict returns an error if two settings need the same port. A server that starts learns this from the kernel.
func portConflict(all []listener) error {
	for i, l := range all {
		for _, earlier := range all[:i] {
			if shareAPort(l.address, earlier.address) {
				return fmt.Errorf("%s: %s needs the same port as %s", l.key, l.address, earlier.key)
			}
		}
	}
	return nil
}

// shareAPort reports whether two addresses have the same port, on the same host or on all interfaces.
func shareAPort(a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(a) // a listener that is off has no port
	hostB, portB, _ := net.SplitHostPort(b)
	everywhere := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	return portA == portB && portA != "" && portA != "0" && (hostA == hostB || everywhere(hostA) || everywhere(hostB))
}
