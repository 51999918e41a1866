package zoocfg

import (
	"fmt"
	"net"
	"slices"
)

// ensemble reads the lines of the servers, and decides as ZooKeeper does whether this is one server or one of several.
func (t *translation) ensemble() error {
	alone, err := t.yes("standaloneEnabled", true)
	if err != nil {
		return err
	}
	if t.servers, err = readServers(t.Source); err != nil {
		return err
	}
	voters := 0
	for _, s := range t.servers {
		if !s.observer {
			voters++
		}
	}
	switch {
	case voters == 0 && len(t.servers) > 0, voters == 1 && len(t.servers) > 1 && alone:
		return fmt.Errorf("%s: ZooKeeper does not start with observers and %d participants; standaloneEnabled=false allows one", t.name, voters)
	case voters == 0 && !alone:
		return fmt.Errorf("%s: ZooKeeper needs a line server.N with standaloneEnabled=false", t.name)
	}
	t.distributed = voters > 1 || voters == 1 && !alone
	if !t.distributed {
		return nil
	}
	if t.id == "" && len(t.servers) == 1 {
		t.id = t.servers[0].id
	}
	if t.id == "" {
		return fmt.Errorf("%s: it has %d servers: say with --id, or in the file myid, which of them this is", t.name, len(t.servers))
	}
	if t.own() == nil {
		return fmt.Errorf("%s: this server has the number %s, from --id or the file myid, but there is no line server.%s", t.name, t.id, t.id)
	}
	return t.nameOwn()
}

// own is the line of this server, or nil.
func (t *translation) own() *server {
	i := slices.IndexFunc(t.servers, func(s *server) bool { return s.id == t.id })
	if i < 0 {
		return nil
	}
	return t.servers[i]
}

// members translates the list of members, and the address where this node listens for the others.
func (t *translation) members() error {
	everywhere, err := t.yes("quorumListenOnAllIPs", false)
	if err != nil {
		return err
	}
	if err := t.clusterModes(); err != nil {
		return err
	}
	for _, s := range t.servers {
		t.noteServer(s)
	}
	if !t.distributed {
		t.set("listen.peer", "127.0.0.1:0", "")
		return nil
	}
	own := t.own()
	host := t.peerHost
	if everywhere {
		host = ""
	}
	t.set("listen.peer", net.JoinHostPort(host, own.peer), own.entry.key)
	t.list(own)
	if address := t.advertised(own); address != "" {
		t.set("cluster.clients", address, own.entry.key)
		t.set("cluster.publish_clients", true, own.entry.key) // ZooKeeper publishes the address of a server line too
	}
	return nil
}

// list sets the members that begin the cluster. An observer joins them.
func (t *translation) list(own *server) {
	var members, voters []string
	for _, s := range t.servers {
		peer := net.JoinHostPort(s.host, s.peer)
		if !s.observer {
			voters = append(voters, peer)
		}
		if s.observer == own.observer && (s == own || !s.observer) {
			members = append(members, s.id+"="+peer)
		}
	}
	if own.host != "" { // else it is a cluster of one without a name
		t.set("cluster.members", members, "server.*")
	}
	if own.observer {
		t.set("cluster.join", voters, "server.*")
		t.set("cluster.observer", true, own.entry.key)
	}
}

// advertised is the address that clients get from /zookeeper/config: only one that is configured there, and that works where
// the clients are. If servers and clients have loopback addresses, all of them are on this machine.
func (t *translation) advertised(own *server) string {
	configured := own.client
	if configured == nil && t.secure {
		configured = own.secure
	}
	if configured == nil {
		return ""
	}
	address := *configured
	if address.host == "" {
		address.host = own.host
	}
	onlyHere := configured.host != "" && isLocal(own.host)
	if address.host == "" || isLocal(address.host) && !onlyHere || address.port == 0 {
		return ""
	}
	return address.String()
}

// clusterModes are on or off: ZooKeeper does neither unless it is told.
func (t *translation) clusterModes() error {
	reconfig, err := t.yes("reconfigEnabled", false)
	t.set("cluster.reconfig", reconfig, "reconfigEnabled")
	if readOnly, ok := t.truth(readOnlyMode); ok {
		t.set("cluster.read_only", readOnly, readOnlyMode)
	}
	return err
}

func (t *translation) noteServer(s *server) {
	t.take(s.entry.name)
	switch {
	case !t.distributed:
		t.note(s.entry, "its ports for other servers are left out: a single server gets a free loopback port in listen.peer")
	case s.others:
		t.note(s.entry, "Grove uses only its first address")
	case s.observer && s.id != t.id:
		t.note(s.entry, "this observer is not in cluster.members; it joins with the configuration of its own")
	}
}
