package etcdcfg

import (
	"slices"
	"strconv"
)

// clients sets the port for etcd's clients.
func (t *translation) clients() {
	listen, from := endpoint{host: "localhost", port: 2379}, t.get("listen-client-urls")
	if from != nil {
		listen = t.choose(from, "etcd.listen")
	}
	shifted := t.shift(listen)
	t.set("etcd.listen", shifted.address(), from)
	if t.PortOffset == 0 {
		t.note(nil, "Grove has etcd's ports: to run it beside etcd on this machine, import with --port-offset")
	} else {
		t.note(nil, "etcd's ports are %d higher in Grove: its clients connect to %s", t.PortOffset, shifted)
	}
	t.advertise(listen)
	t.clientTLS(listen, from)
}

// advertise sets the URL in the list of members, unless it would lead clients to another server than Grove.
func (t *translation) advertise(listen endpoint) {
	e := t.get("advertise-client-urls")
	if e == nil {
		return
	}
	switch url := t.choose(e, "etcd.advertise"); {
	case url.isWildcard():
		t.note(e, "left out: clients cannot connect to %s; Grove makes the URL of etcd.listen", url)
	case url.port != listen.port && t.PortOffset != 0:
		t.note(e, "left out: %s is not the port that became etcd.listen, so it may still lead to etcd; set etcd.advertise", url)
	default:
		t.set("etcd.advertise", t.shift(url).String(), e)
	}
}

// localPorts sets the ports that every Grove has. Members on one machine get different ones.
func (t *translation) localPorts() {
	admin := t.metrics()
	zookeeper := t.freePort(2181)
	t.set("listen.zookeeper", zookeeper, nil)
	if admin == "" {
		admin = t.freePort(9180)
		t.set("listen.admin", admin, nil)
	}
	t.set("listen.http", "off", nil)
	t.note(nil, "Grove also listens on %s for the command grove and ZooKeeper's clients, and on %s for monitors; "+
		"'grove manual security' shows how to require logins there", zookeeper, admin)
}

// freePort returns a loopback address near a default port that neither this member nor its neighbours use.
func (t *translation) freePort(port int) string {
	before, _ := t.neighbours()
	port += before
	for slices.Contains(t.ports, port) {
		port += max(len(t.members), 1)
	}
	t.ports = append(t.ports, port)
	return "127.0.0.1:" + strconv.Itoa(port)
}

// metrics sets listen.admin to etcd's address for metrics, and returns it. It returns "" if there is none.
func (t *translation) metrics() string {
	e := t.get("listen-metrics-urls")
	if e == nil {
		return ""
	}
	listen := t.shift(t.choose(e, "listen.admin"))
	t.set("listen.admin", listen.address(), e)
	if listen.tls {
		t.set("tls.admin", t.serverTLS(e), e)
	}
	t.note(e, "listen.admin has /metrics, /readyz and Grove's other pages for monitors; "+
		"it has /healthz in place of /health and /livez, which only etcd.listen answers")
	return listen.address()
}
