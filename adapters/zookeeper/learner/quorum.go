package learner

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Quorum describes the voting servers of an ensemble: where they listen, and which of them can elect a leader together.
// Nothing changes a Quorum after it is made. The zero value has no servers.
type Quorum struct {
	voters []voter
	// direct says that this observer has reached a leader at the address of its configuration. So no proxy and no port
	// mapping is between them, and the other addresses of the configuration are valid here too.
	direct bool
	// bare says that the groups and weights are unknown, because the stored form has only the addresses.
	bare bool
}

// voter is a voting server. In an ensemble without groups, each has group 0 and weight 1.
type voter struct {
	host, quorumPort, electionPort string
	group, weight                  int64
	ips                            []netip.Addr // to which host resolved last; sorted
}

func (v voter) electionAddress() string { return net.JoinHostPort(v.host, v.electionPort) }

// listensAt reports whether an address is the server's quorum port.
func (v voter) listensAt(address netip.AddrPort) bool {
	return slices.Contains(v.ips, address.Addr().Unmap()) && v.quorumPort == strconv.Itoa(int(address.Port()))
}

// votersIn reads the voting servers in the configuration of an ensemble, which has these lines:
//
//	server.ID=HOST:PORT:ELECTIONPORT[:ROLE][;CLIENTS]
//	group.NUMBER=ID:ID...
//	weight.ID=WEIGHT
func votersIn(configuration string) (voters []voter) {
	var ids []string
	groups, weights := make(map[string]int64), make(map[string]int64)
	for line := range strings.Lines(configuration) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch kind, number, _ := strings.Cut(key, "."); kind {
		case "server":
			if v, ok := readVoter(value); ok {
				voters, ids = append(voters, v), append(ids, number)
			}
		case "group":
			for id := range strings.SplitSeq(value, ":") {
				groups[id], _ = strconv.ParseInt(number, 10, 64) // ZooKeeper has printed the number
			}
		case "weight":
			weights[number], _ = strconv.ParseInt(value, 10, 64)
		}
	}
	for i, id := range ids {
		voters[i].group = groups[id]
		if weight, ok := weights[id]; ok {
			voters[i].weight = weight
		}
	}
	return voters
}

// readVoter reads the value of a line server.ID, and reports whether that server votes. A server with several networks has
// several addresses, with | between them; the first one is enough.
func readVoter(value string) (v voter, ok bool) {
	value, _, _ = strings.Cut(value, ";")
	if strings.HasSuffix(value, ":observer") {
		return v, false
	}
	value, _, _ = strings.Cut(value, "|")
	host, ports, _ := strings.Cut(value, ":")
	if end := strings.LastIndexByte(value, ']'); end >= 0 { // IPv6
		host, ports = strings.Trim(value[:end+1], "[]"), strings.TrimPrefix(value[end+1:], ":")
	}
	parts := strings.Split(ports, ":")
	if host == "" || len(parts) < 2 {
		return v, false
	}
	return voter{host: host, quorumPort: parts[0], electionPort: parts[1], weight: 1}, true
}

// canElect reports whether the servers for which runs is true can elect a leader and commit without the others. They need
// more than half of the weight in more than half of the groups that have any.
func (q Quorum) canElect(runs func(i int) bool) bool {
	all, running := make(map[int64]int64), make(map[int64]int64)
	for i, v := range q.voters {
		if v.weight == 0 {
			continue
		}
		all[v.group] += v.weight
		if runs(i) {
			running[v.group] += v.weight
		}
	}
	majorities := 0
	for group, weight := range running {
		if 2*weight > all[group] {
			majorities++
		}
	}
	return 2*majorities > len(all)
}

// oneMayElect reports whether a single server may be able to elect itself in spite of canElect. An oracle lets one of two
// servers do that, and the configuration does not show whether there is an oracle.
func (q Quorum) oneMayElect() bool { return q.bare || len(q.voters) == 2 }

// electionAddresses lists the addresses at which the servers elect their leader.
func (q Quorum) electionAddresses() (addresses []string) {
	for _, v := range q.voters {
		addresses = append(addresses, v.electionAddress())
	}
	return addresses
}

// extend adds the quorum ports of the voting servers to the addresses that the operator gave, because a reconfiguration can
// make a new server the leader.
func (q Quorum) extend(servers []string) []string {
	if !q.direct || len(servers) == 0 {
		return servers
	}
	scheme := ""
	if strings.HasPrefix(servers[0], secure) {
		scheme = secure
	}
	servers = slices.Clone(servers)
	for _, v := range q.voters {
		if server := scheme + net.JoinHostPort(v.host, v.quorumPort); !slices.Contains(servers, server) {
			servers = append(servers, server)
		}
	}
	return servers
}

// The first word of the last item of an encoded Quorum.
const (
	directWord   = "direct"
	indirectWord = "indirect"
)

// String encodes the quorum as a list with commas: the election addresses, and then one item with all else.
//
//	zk1:3888,zk2:3888,direct;QUORUMPORT GROUP WEIGHT IP...;QUORUMPORT GROUP WEIGHT IP...
func (q Quorum) String() string {
	items := q.electionAddresses()
	if q.bare || len(items) == 0 {
		return strings.Join(items, ",")
	}
	rest := indirectWord
	if q.direct {
		rest = directWord
	}
	for _, v := range q.voters {
		rest += fmt.Sprintf(";%s %d %d", v.quorumPort, v.group, v.weight)
		for _, ip := range v.ips {
			rest += " " + ip.String()
		}
	}
	return strings.Join(append(items, rest), ",")
}

// ParseQuorum decodes the result of Quorum.String, or a list of election addresses alone.
func ParseQuorum(text string) (q Quorum, err error) {
	if text == "" {
		return q, nil
	}
	items := strings.Split(text, ",")
	rest := strings.Split(items[len(items)-1], ";")
	q.direct, q.bare = rest[0] == directWord, len(rest) == 1
	if !q.bare {
		items = items[:len(items)-1]
	}
	if !q.bare && len(rest)-1 != len(items) {
		return Quorum{}, fmt.Errorf("the list of voting servers %.100q is damaged", text)
	}
	q.voters = make([]voter, len(items))
	for i, item := range items {
		v := &q.voters[i]
		if v.host, v.electionPort, err = net.SplitHostPort(item); err == nil && !q.bare {
			err = v.decode(rest[i+1])
		}
		if err != nil {
			return Quorum{}, fmt.Errorf("the list of voting servers %.100q is damaged: %w", text, err)
		}
	}
	return q, nil
}

// decode reads what Quorum.String writes of a server in the last item.
func (v *voter) decode(text string) error {
	if _, err := fmt.Sscan(text, &v.quorumPort, &v.group, &v.weight); err != nil {
		return err
	}
	fields := strings.Fields(text)
	for _, field := range fields[min(3, len(fields)):] {
		ip, err := netip.ParseAddr(field)
		if err != nil {
			return err
		}
		v.ips = append(v.ips, ip)
	}
	return nil
}

// hostOf returns the host in the address of a quorum port.
func hostOf(server string) string {
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(server, secure))
	return cmp.Or(host, server)
}
