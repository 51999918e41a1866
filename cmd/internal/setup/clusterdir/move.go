package clusterdir

import (
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// MoveMembers gives members new addresses, each as ID=HOST[:PORT]. Without PORT, a member keeps its ports.
//
// All voters get the same cluster.members, because only that list lets a majority find each other at new addresses.
func (f *Folder) MoveMembers(texts []string) error {
	configs, err := f.readConfigs("")
	if err != nil {
		return err
	}
	moved, err := f.members.move(texts)
	if err != nil {
		return err
	}
	var voters roster
	for i, c := range configs {
		if !c.isObserver() {
			voters = append(voters, f.members[i])
		}
	}
	for i, c := range configs {
		m, old := f.members[i], c.Member
		if listed := c.listedAddress(); listed != "" && listed != m.peerAddress() && listed != old.peerAddress() {
			return fmt.Errorf("%s has %s at %s, but %s has it at %s: correct the outdated file",
				c.Name, m.ID, listed, f.files.path(rosterFile), old.peerAddress())
		}
		if moved.has(m.ID) {
			for _, key := range c.Keys() {
				if value := c.Values[key]; value != nil {
					c.set(key, relocate(key, value, old, m))
				}
			}
			f.noteOldHost(c, m)
			if err := f.certifyMember(m); err != nil {
				return err
			}
		}
		listed, join := voters, roster{}
		if c.isObserver() || len(voters) == 1 {
			listed, join = roster{m}, slices.Delete(slices.Clone(f.members), i, i+1)
		}
		c.set("cluster.members", listed.values(func(m Member) string { return m.ID + "=" + m.peerAddress() }))
		c.set("cluster.join", join.values(Member.peerAddress))
		if err := f.putConfig(c, nil); err != nil {
			return err
		}
	}
	return nil
}

// move changes the addresses in the list, and returns the members that the texts name.
func (r roster) move(texts []string) (moved roster, err error) {
	for _, text := range texts {
		to, err := parseMember(text)
		if err != nil {
			return nil, err
		}
		if to.ID == "" || moved.has(to.ID) {
			return nil, fmt.Errorf("%q: name each member once, as ID=HOST[:PORT]", text)
		}
		i, err := r.index(to.ID)
		if err != nil {
			return nil, err
		}
		r[i].Host = to.Host
		if to.Ports != (Ports{}) {
			if r[i].Ports.Etcd != 0 {
				if err := to.addEtcdPort(); err != nil {
					return nil, err
				}
			}
			r[i].Ports = to.Ports
		}
		moved = append(moved, r[i])
	}
	for i, m := range r {
		if err := r[:i].checkPorts(m); err != nil {
			return nil, err
		}
	}
	return moved, nil
}

// values returns one text for each member, as the value of a setting.
func (r roster) values(text func(Member) string) []any {
	values := []any{}
	for _, m := range r {
		values = append(values, text(m))
	}
	return values
}

func (c *memberConfig) isObserver() bool {
	return !config.SameValue("cluster.observer", c.Values["cluster.observer"], nil)
}

// listedAddress returns the member's own address in cluster.members, or "".
func (c *memberConfig) listedAddress() string {
	members, _ := config.ParseMembers(c.Values["cluster.members"]) // putConfig reports an error
	if i := slices.IndexFunc(members, func(m config.Member) bool { return m.ID == c.ID }); i >= 0 {
		return strings.ToLower(members[i].Addr)
	}
	return ""
}

// noteOldHost warns of the settings that may still belong to the old machine of a member.
func (f *Folder) noteOldHost(c *memberConfig, now Member) {
	for _, key := range c.Keys() {
		host, _, _ := parse.HostPort(c.Text(key))
		isBound := strings.Contains(key, "listen") && host != now.Host && net.ParseIP(host).IsGlobalUnicast()
		if c.Host != now.Host && !slices.Contains(ownKeys, key) && (isBound || word(c.Host).MatchString(fmt.Sprint(c.Values[key]))) {
			f.warn("%s of %s stays %s: if that is wrong, change it with 'grove init configure'", key, c.ID, show(key, c.Values[key]))
		}
	}
}

// word matches a host or an ID, and the characters around it.
func word(name string) *regexp.Regexp {
	return regexp.MustCompile(`(^|[^\w.])` + regexp.QuoteMeta(name) + `($|[^\w.]|\.(?:log|json|pem|key|keytab)$)`)
}

// portOf returns the port that 'grove init' chooses for a key, or 0.
func (m Member) portOf(key string) int {
	p := m.Ports
	return map[string]int{"listen.zookeeper_tls": p.ZooKeeper, "cluster.clients": p.ZooKeeper, "listen.peer": p.Peer,
		"listen.http_tls": p.HTTP, "listen.admin": p.Admin, "nats.listen": p.NATS, "nats.advertise": p.NATS,
		"etcd.listen": p.Etcd, "etcd.advertise": p.Etcd}[key]
}

// isOwnSetting reports whether a value cannot be right for all members.
func (r roster) isOwnSetting(key string, value any) bool {
	if len(r) == 1 {
		return false
	}
	isAddress := strings.Contains(key, "listen") || r[0].portOf(key) != 0
	hasHost := func(m Member) bool { return !isLoopback(m.Host) && word(m.Host).MatchString(fmt.Sprint(value)) }
	return slices.Contains(ownKeys, key) || key == "listen.peer" || isAddress && slices.ContainsFunc(r, hasHost)
}

// relocate returns the value that a setting of one member has for another member, or at another address.
func relocate(key string, value any, from, to Member) any {
	switch v := value.(type) {
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = relocate(key, item, from, to)
		}
		return items
	case map[string]any:
		if address, ok := v["listen"].(string); ok && key == "frontends" {
			v = maps.Clone(v)
			v["listen"] = relocateAddress("frontends.listen", address, from, to)
		}
		return v
	case string:
		switch {
		case strings.Contains(key, "listen") || strings.HasSuffix(key, ".advertise") || key == "cluster.clients":
			return relocateAddress(key, v, from, to)
		case key == "http.hosts" || key == "kerberos.principal":
			return word(from.Host).ReplaceAllString(v, "${1}"+to.Host+"${2}")
		case slices.Contains(outputKeys, key):
			return word(from.ID).ReplaceAllString(v, "${1}"+to.ID+"${2}")
		}
	}
	return value
}

// relocateAddress works like relocate for [SCHEME://]HOST:PORT.
func relocateAddress(key, address string, from, to Member) string {
	scheme := ""
	if before, rest, ok := strings.Cut(address, "://"); ok {
		scheme, address = before+"://", rest
	}
	host, number, err := parse.HostPort(address)
	port, listens := int(number), strings.Contains(key, "listen")
	isOwn := strings.EqualFold(host, from.Host)
	if err != nil || !listens && !isOwn {
		return scheme + address
	}
	generated := from.portOf(key) != 0
	if generated && port == from.portOf(key) && to.portOf(key) != 0 {
		port = to.portOf(key)
	}
	switch {
	case !listens:
		host = to.Host
	case !generated && isLoopback(host) && !isLoopback(to.Host): // a port that the operator has kept local stays local
	case isOwn || generated && address == from.listenAddress(int(number)):
		return to.listenAddress(port)
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(port))
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
