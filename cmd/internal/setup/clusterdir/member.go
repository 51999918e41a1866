package clusterdir

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// Member describes where a member listens.
type Member struct {
	ID    string `yaml:"id" json:"id"`
	Host  string `yaml:"host" json:"host"`
	Ports Ports  `yaml:"ports,flow" json:"ports"`

	Names []string `yaml:"names,flow,omitempty" json:"names,omitempty"` // more hosts for its certificate

	Replicated string `yaml:"nats_replicated" json:"-"` // the value of nats.replicated, which all members share

	AccountStreams bool `yaml:"nats_account_streams,omitempty" json:"-"` // it has that key
}

// Ports holds the ports of a member.
type Ports struct {
	ZooKeeper int `yaml:"zookeeper" json:"zookeeper"`
	Peer      int `yaml:"peer" json:"peer"`
	HTTP      int `yaml:"http" json:"http"`
	Admin     int `yaml:"admin" json:"admin"`
	NATS      int `yaml:"nats" json:"nats"`
	Etcd      int `yaml:"etcd,omitempty" json:"etcd,omitempty"` // 0 in a cluster without etcd's clients
}

func (p Ports) list() []int {
	list := []int{p.ZooKeeper, p.Peer, p.HTTP, p.Admin, p.NATS}
	if p.Etcd != 0 {
		list = append(list, p.Etcd)
	}
	return list
}

// usualPorts returns the ports of a member that shares its host with so many earlier ones.
func usualPorts(earlier int, etcd bool) Ports {
	p := Ports{2281 + earlier, 2888 + earlier, 4768 + earlier, 9180 + earlier, 4222 + earlier, 0}
	if etcd {
		p.Etcd = 2379 + earlier
	}
	return p
}

// Address returns the address at which others reach a port of the member.
func (m Member) Address(port int) string { return net.JoinHostPort(m.Host, strconv.Itoa(port)) }

func (m Member) peerAddress() string { return m.Address(m.Ports.Peer) }

// EtcdURL returns the URL for etcd's clients, or "" if the member has no such port.
func (m Member) EtcdURL() string {
	if m.Ports.Etcd == 0 {
		return ""
	}
	return "https://" + m.Address(m.Ports.Etcd)
}

// isNamed reports whether the member has a host name, and not an IP address.
func (m Member) isNamed() bool { return net.ParseIP(m.Host) == nil }

// listenAddress returns the address on which the member listens. With a host name that is every interface, because a
// machine often resolves its own name to a loopback address.
func (m Member) listenAddress(port int) string {
	if m.isNamed() && m.Host != "localhost" {
		m.Host = "0.0.0.0"
	}
	return m.Address(port)
}

// certifiedHosts returns the hosts that the member's certificate names. A member with a host name also listens on loopback.
// Every certificate names localhost, because nats.js before version 3.5 checks that name in place of an IP address.
func (m Member) certifiedHosts() []string {
	hosts := []string{m.Host, "localhost"}
	if m.isNamed() {
		hosts = slices.Compact([]string{m.Host, "localhost", "127.0.0.1", "::1"})
	}
	return append(hosts, m.Names...)
}

// addNames adds the names that the member lacks, in their usual spelling.
func (m *Member) addNames(names []string) error {
	for _, name := range names {
		host, err := parseHost(strings.TrimSpace(name))
		if err != nil {
			return fmt.Errorf("%q is not a host name or an IP address that clients can connect to", name)
		}
		if !slices.Contains(m.Names, host) {
			m.Names = append(m.Names, host)
		}
	}
	return nil
}

// addEtcdPort gives a member with five ports in a row the sixth.
func (m *Member) addEtcdPort() error {
	if m.Ports.Etcd = m.Ports.NATS + 1; m.Ports.Etcd > math.MaxUint16 {
		return fmt.Errorf("%s: the first of six ports must be from 1 to %d", m.ID, math.MaxUint16-5)
	}
	return nil
}

// sharedPort returns a port that both members would open on one host, or 0.
func (m Member) sharedPort(other Member) int {
	machine := func(host string) string {
		if host == "localhost" {
			return "127.0.0.1"
		}
		return host
	}
	for _, port := range m.Ports.list() {
		if machine(m.Host) == machine(other.Host) && slices.Contains(other.Ports.list(), port) {
			return port
		}
	}
	return 0
}

var (
	nameForm     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`) })
	hostNameForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([a-z0-9]([a-z0-9_-]{0,61}[a-z0-9])?\.)*[a-z0-9]([a-z0-9_-]{0,61}[a-z0-9])?$`)
	})
	digitsOnly = regexp.MustCompile(`^[0-9.]+$`)
)

// checkName returns an error for a name that is not safe in paths, certificates and the files of users.
func checkName(name string) error {
	if !nameForm().MatchString(name) {
		return fmt.Errorf("%q is not a name of at most 63 letters, digits, dots, dashes and underscores that starts with a letter or digit", name)
	}
	return nil
}

// parseMember parses [ID=]HOST[:PORT]. The result has no ID and no ports unless the text has them.
func parseMember(text string) (m Member, err error) {
	text = strings.TrimSpace(text)
	host := text
	if id, rest, ok := strings.Cut(text, "="); ok {
		if m.ID, host = id, rest; checkName(id) != nil {
			return m, checkName(id)
		}
	}
	if alone, port, err := parse.HostPort(host); err == nil {
		if port == 0 || port > math.MaxUint16-4 {
			return m, fmt.Errorf("%q: the first of five ports must be from 1 to %d", text, math.MaxUint16-4)
		}
		first := int(port)
		host, m.Ports = alone, Ports{first, first + 1, first + 2, first + 3, first + 4, 0}
	} else if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	if m.Host, err = parseHost(host); err != nil {
		return m, fmt.Errorf("%q: %w", text, err)
	}
	return m, nil
}

// parseHost returns the usual spelling of a host name or an IP address.
func parseHost(host string) (string, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip = ip.Unmap(); ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "" {
			return "", errors.New("other machines cannot connect to this address")
		}
		return ip.String(), nil
	}
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if !hostNameForm().MatchString(host) || digitsOnly.MatchString(host) || len(host) > 253 {
		return "", errors.New("a member is [ID=]HOST[:PORT], with a host name or an IP address")
	}
	return host, nil
}

// roster lists the members of a cluster.
type roster []Member

// add appends a member, and chooses its ID and ports if it has none. It chooses no ID for which reserved returns true.
// With etcd, the member gets a sixth port.
func (r *roster) add(m Member, etcd bool, reserved func(id string) bool) (Member, error) {
	if r.has(m.ID) {
		return m, fmt.Errorf("there is already a member %s", m.ID)
	}
	for number := len(*r) + 1; m.ID == ""; number++ {
		if id := "n" + strconv.Itoa(number); !r.has(id) && !reserved(id) {
			m.ID = id
		}
	}
	if m.Ports == (Ports{}) {
		for earlier := 0; earlier == 0 || r.checkPorts(m) != nil; earlier++ {
			m.Ports = usualPorts(earlier, etcd)
		}
	} else if etcd {
		if err := m.addEtcdPort(); err != nil {
			return m, err
		}
	}
	if err := r.checkPorts(m); err != nil {
		return m, err
	}
	*r = append(*r, m)
	return m, nil
}

// checkPorts returns an error if m would open a port of a member in the list.
func (r roster) checkPorts(m Member) error {
	for _, other := range r {
		if port := m.sharedPort(other); port != 0 {
			return fmt.Errorf("%s and %s would both listen on %s: a member takes %d ports from PORT on",
				other.ID, m.ID, m.Address(port), len(m.Ports.list()))
		}
	}
	return nil
}

// index returns the position of a member in the list.
func (r roster) index(id string) (int, error) {
	ids := r.each(func(m Member) string { return m.ID })
	if i := slices.Index(ids, id); i >= 0 {
		return i, nil
	}
	return 0, fmt.Errorf("there is no member %q, only %s", id, strings.Join(ids, ", "))
}

// has ignores case, as the file systems of macOS and Windows do.
func (r roster) has(id string) bool {
	return slices.ContainsFunc(r, func(m Member) bool { return strings.EqualFold(m.ID, id) })
}

// hasEtcd reports whether the cluster serves etcd's clients.
func (r roster) hasEtcd() bool {
	return slices.ContainsFunc(r, func(m Member) bool { return m.Ports.Etcd != 0 })
}

// each returns one text for each member.
func (r roster) each(text func(Member) string) []string {
	texts := make([]string, len(r))
	for i, m := range r {
		texts[i] = text(m)
	}
	return texts
}
