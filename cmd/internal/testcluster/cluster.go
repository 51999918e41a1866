package testcluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// Options describe a cluster.
type Options struct {
	Program string // the executable of the servers
	Dir     string // gets the data folder and the log of each server, and is their working directory
	Servers int

	Namespaces bool // gives each server a network namespace, for Cluster.Separate; it needs root
	Relay      bool // puts a Relay between the servers; see CheckRelay

	RoundTrip time.Duration // that the Relay adds
}

// Cluster is a set of servers. The caller decides which of them run, and which are members.
type Cluster struct {
	Servers []*Server
	Relay   *Relay // nil without Options.Relay

	net *network
}

// New reserves the addresses of the servers n1, n2 and so on. It starts none of them. The caller must call Close.
func New(options Options) (_ *Cluster, err error) {
	c := &Cluster{net: loopback(options.Servers)}
	if options.Namespaces {
		if c.net, err = namespaces(options.Servers); err != nil {
			return nil, err
		}
	}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	for i := range options.Servers {
		s := &Server{ID: fmt.Sprintf("n%d", i+1), Index: i, Program: options.Program, net: c.net}
		s.Dir = filepath.Join(options.Dir, s.ID)
		for _, address := range []*string{&s.ZooKeeper, &s.Admin, &s.Peer, &s.NATS, &s.HTTP, &s.Etcd} {
			if *address, err = s.ReserveAddress(); err != nil {
				return nil, err
			}
		}
		s.Advertised = s.Peer
		c.Servers = append(c.Servers, s)
	}
	if options.Relay {
		if err := c.startRelay(options.RoundTrip); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *Cluster) startRelay(roundTrip time.Duration) (err error) {
	var ports []string
	for _, s := range c.Servers {
		ports = append(ports, s.Peer)
	}
	if c.Relay, err = newRelay(c.net.own, ports, roundTrip/2, c.opener); err != nil {
		return err
	}
	for _, s := range c.Servers {
		s.Advertised = c.Relay.address(s.Index)
	}
	return nil
}

// Members returns the value of cluster.members for some servers.
func Members(servers []*Server) string {
	var members []string
	for _, s := range servers {
		members = append(members, s.ID+"="+s.Advertised)
	}
	return strings.Join(members, ",")
}

// Host returns the address at which the servers reach this process.
func (c *Cluster) Host() string { return c.net.own }

// Separate drops the packets between the servers of two indexes. It needs Options.Namespaces.
func (c *Cluster) Separate(a, b int) error { return c.net.part(a, b) }

// Reunite undoes Separate.
func (c *Cluster) Reunite(a, b int) error { return c.net.join(a, b) }

// Close kills the servers that run, and gives up the addresses. It leaves the folders.
func (c *Cluster) Close() {
	for _, s := range c.Servers {
		s.Kill()
	}
	if c.Relay != nil {
		c.Relay.close()
	}
	c.net.close()
}
