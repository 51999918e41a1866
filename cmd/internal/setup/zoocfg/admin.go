package zoocfg

import (
	"fmt"
	"slices"
	"strconv"
)

const (
	adminDefault = 9180 // port of Grove, unless it is set
	adminEnabled = "zookeeper.admin.enableServer"
	adminAddress = "zookeeper.admin.serverAddress"
	adminPort    = "zookeeper.admin.serverPort"
)

// admin is the address for people. It has no access control, and so is for this host alone unless an address was said.
// ZooKeeper runs without it if another server has the port, but Grove would not start.
func (t *translation) admin(clients ...*address) error {
	if enabled, ok := t.truth(adminEnabled); ok && !enabled {
		for _, name := range []string{adminPort, adminAddress} {
			if e, ok := t.get(name); ok {
				t.note(e, "left out: admin.enableServer is false")
			}
		}
		return t.adminForMetrics(clients)
	}
	port, ok := t.property(adminPort)
	host, told := t.take(adminAddress)
	e, _ := t.get(adminPort)
	switch {
	case !ok && !told:
		t.defaultAdmin(clients)
		return nil
	case !ok:
		port, e = 8080, host
	case port < 0 || port > 65535:
		return fmt.Errorf("%s: admin.serverPort: %d is not a port", e.where, port)
	}
	address := &address{host: "127.0.0.1", port: port}
	if told {
		var err error
		if address.host, err = listenHost(host); err != nil {
			return err
		}
	} else {
		t.note(e, "listen.admin is on 127.0.0.1, because it asks for no login; admin.serverAddress sets another address")
	}
	if t.taken(port, clients) {
		address.port = 0
		t.note(e, "this server has another use for port %d, so listen.admin is any free port", port)
	}
	t.adminAt = address
	t.set("listen.admin", address.String(), "admin.serverPort")
	return nil
}

// defaultAdmin sets the port only if Grove's default does not fit: on a machine with several servers of the ensemble, each
// has its own.
func (t *translation) defaultAdmin(clients []*address) {
	before, others := t.neighbours()
	a := &address{host: "127.0.0.1", port: adminDefault + before}
	for t.taken(a.port, clients) {
		a.port += others + 1
	}
	t.adminAt = a
	if e, ok := t.get(adminEnabled); ok {
		t.note(e, "listen.admin is %s, and not port 8080 of all interfaces; admin.serverAddress sets another address", a)
	}
	if others > 0 || a.port != adminDefault {
		t.set("listen.admin", a.String(), "a port that no other server uses")
	}
}

// taken reports whether the server has another use for a port.
func (t *translation) taken(port int, clients []*address) bool {
	own := t.own()
	return port != 0 && (own != nil && own.peer == strconv.Itoa(port) ||
		slices.ContainsFunc(clients, func(a *address) bool { return a != nil && a.port == port }))
}
