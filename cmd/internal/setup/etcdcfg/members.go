package etcdcfg

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// member is one name of initial-cluster, with its first URL.
type member struct {
	name string
	peer endpoint
}

// node reads the members, finds this one among them, and sets node.id.
func (t *translation) node() {
	name, list := t.get("name"), t.get("initial-cluster")
	if list == nil {
		for _, flag := range []string{"discovery", "discovery-srv", "discovery-endpoints", "discovery-token", "discovery-config"} {
			if e := t.get(flag); e != nil {
				t.fail(e.errorf("Grove needs a list of the members: give those of 'etcdctl member list' with -D initial-cluster=NAME=URL,…"))
			}
		}
		if name != nil {
			t.setName(name.value, name)
		}
		return
	}
	t.readMembers(list)
	if t.err != nil {
		return
	}
	t.own = t.findOwn(name)
	switch {
	case t.own >= 0:
		t.setName(t.members[t.own].name, cmp.Or(name, list))
	case name == nil:
		t.fail(list.errorf("it has %d members: say with --id NAME which of them this is", len(t.members)))
	default:
		t.fail(name.errorf("%s has no member %.70q", list.key, name.value))
	}
}

func (t *translation) readMembers(list *entry) {
	for _, item := range items(list.value) {
		name, url, ok := strings.Cut(item, "=")
		if !ok {
			t.fail(list.errorf("%.80q is not NAME=URL", list.redactItem(item)))
			return
		}
		m := member{name: strings.TrimSpace(name), peer: t.endpoints(list, url)[0]}
		if slices.ContainsFunc(t.members, func(other member) bool { return other.name == m.name }) {
			t.note(list, "%s is left out: a member has one address", item)
			continue
		}
		t.members = append(t.members, m)
	}
	slices.SortFunc(t.members, func(a, b member) int { return cmp.Compare(a.name, b.name) })
}

// findOwn returns the index of this member, or -1. A file can lack the name, because Debian's unit sets it.
func (t *translation) findOwn(name *entry) int {
	if name != nil {
		return slices.IndexFunc(t.members, func(m member) bool { return m.name == name.value })
	}
	if len(t.members) == 1 {
		return 0
	}
	e := t.get("initial-advertise-peer-urls")
	if e == nil {
		return -1
	}
	advertised := t.endpoints(e, e.value)
	return slices.IndexFunc(t.members, func(m member) bool { return slices.Contains(advertised, m.peer) })
}

func (t *translation) setName(name string, from *entry) {
	t.set("node.id", nodeID(name), from)
	if nodeID(name) != name {
		t.note(from, "node.id is %s, because it takes at most 63 letters, digits, dots, dashes and underscores", nodeID(name))
	}
}

var notInID = regexp.MustCompile(`[^A-Za-z0-9._-]`)

// nodeID returns the name of a member in the form that Grove allows.
func nodeID(name string) string {
	id := strings.TrimLeft(notInID.ReplaceAllString(name, "-"), "._-")
	return id[:min(len(id), 63)]
}

// folder sets data.dir, which must differ from etcd's folder.
func (t *translation) folder() {
	const copying = "it begins without keys and users: 'grove etcd copy' copies them"
	e := t.get("data-dir")
	if e == nil {
		if _, shared := t.neighbours(); shared {
			t.set("data.dir", "grove-data-"+nodeID(t.members[t.own].name), nil)
		}
		t.note(nil, "there is no data-dir, so Grove's folder is in its working folder until you set data.dir; %s", copying)
		return
	}
	below, packaged := strings.CutPrefix(path.Clean(e.value)+"/", "/var/lib/etcd/")
	if !packaged {
		t.set("data.dir", path.Join(e.value, "grove"), e)
		t.note(e, "data.dir is the folder grove in it, so keep that when you delete etcd's files; %s", copying)
		return
	}
	dir := "/var/lib/grove"
	if _, shared := t.neighbours(); shared {
		dir = path.Join(dir, below)
	}
	t.set("data.dir", dir, e)
	t.note(e, "data.dir is %s, because purging etcd's package deletes /var/lib/etcd; %s", dir, copying)
}

// neighbours returns how many members on this machine come before this one, and whether the machine has others at all.
func (t *translation) neighbours() (before int, shared bool) {
	for i, m := range t.members {
		own := t.members[t.own].peer
		if i != t.own && (m.peer.host == own.host || m.peer.isLocal() && own.isLocal()) {
			shared = true
			if i < t.own {
				before++
			}
		}
	}
	return before, shared
}

// cluster sets the members, and the port at which this one listens for the others.
func (t *translation) cluster() {
	const stale = "etcd reads initial-cluster only at its first start, so compare with 'etcdctl member list'"
	list := t.get("initial-cluster")
	if len(t.members) < 2 {
		t.set("listen.peer", "127.0.0.1:0", nil)
		t.note(list, "Grove is a cluster of one; %s", stale)
		t.leaveOut("a single server gets a free loopback port in listen.peer", "listen-peer-urls", "initial-advertise-peer-urls")
		t.peerTLS(nil)
		return
	}
	var members []string
	for _, m := range t.members {
		members = append(members, fmt.Sprintf("%s=%s", nodeID(m.name), t.shift(m.peer).address()))
	}
	t.set("cluster.members", members, list)
	t.note(list, "these members begin a new cluster, and all need the same list; %s", stale)
	listen, from := t.members[t.own].peer, list
	if e := t.get("listen-peer-urls"); e != nil {
		listen, from = t.choose(e, "listen.peer"), e
	}
	t.set("listen.peer", t.shift(listen).address(), from)
	if listen.tls {
		t.peerTLS(from)
	} else {
		t.leaveOut("the members' URLs begin with http, so they use no TLS", peerTLSFlags...)
	}
}
