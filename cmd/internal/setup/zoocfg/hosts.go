package zoocfg

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// nameOwn finds the host at which the others reach this server. Many files have 0.0.0.0 in the line of the server itself,
// for example those of the official image of ZooKeeper for Docker. Grove's members begin a cluster only if all have the
// same list.
func (t *translation) nameOwn() error {
	own := t.own()
	var others []*server
	for _, s := range t.servers {
		if s == own {
			continue
		}
		if s.host == "" {
			s.host = "127.0.0.1" // where 0.0.0.0 leads to
		}
		others = append(others, s)
	}
	written := own.host
	defer func() {
		if t.peerHost = written; isLocal(written) {
			t.peerHost = own.host
		}
	}()
	if t.host != "" || len(others) == 0 {
		own.host = cmp.Or(t.host, own.host)
		return nil
	}
	like := cmp.Or(hostIn(t.here, others), hostLike(own, others))
	unreachable := written == "" || isLocal(written) && !isLocal(others[0].host)
	switch {
	case unreachable && like == "":
		return fmt.Errorf("%s: %s: other servers cannot reach %s: say with --host what their files have as the host of this server",
			own.entry.where, own.entry.key, own.entry.value)
	case unreachable, len(others) > 1 && otherForm(written, like):
		own.host = like
		t.note(own.entry, "its host is %s in cluster.members, because of the hosts of the other servers; --host sets another", like)
	}
	return nil
}

// otherForm reports whether the host that a file has for its own server can be another form of the host that the others have
// for it: an address and a name, a name with and without a domain, or the same with other letters.
func otherForm(written, like string) bool {
	if like == "" || written == like {
		return false
	}
	short, long := strings.ToLower(written), strings.ToLower(like)
	if len(short) > len(long) {
		short, long = long, short
	}
	return isAddress(written) != isAddress(like) || short == long || strings.HasPrefix(long, short+".") && !isAddress(long)
}

// hostIn is the only address of this machine in a network that all others are in, "" if there is none.
func hostIn(networks []netip.Prefix, others []*server) string {
	var found []string
	for _, p := range networks {
		if !slices.ContainsFunc(others, func(s *server) bool {
			ip, err := netip.ParseAddr(s.host)
			return err != nil || ip == p.Addr() || !p.Contains(ip)
		}) {
			found = append(found, p.Addr().String())
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

var digits = regexp.MustCompile(`[0-9]+`)

// hostLike is the host of a server if it follows the pattern of the others: the same host with different ports, or one
// number in the host that grows with the number of the server, as in zk2 and zk3. It is "" if there is no pattern, or more
// than one.
func hostLike(own *server, others []*server) string {
	first, id := others[0], own.id
	samePort := slices.ContainsFunc(others, func(s *server) bool { return s.peer == own.peer })
	if fits(others, func(string) string { return first.host }) && !samePort && (isLocal(first.host) || len(others) > 1) {
		return first.host
	}
	var found, exact []string
	for _, at := range digits.FindAllStringIndex(first.host, -1) {
		pattern := func(id string) string { return renumber(first, at, id) }
		if host := pattern(id); host != "" && fits(others, pattern) {
			found = append(found, host)
			if number, _ := strconv.Atoi(first.host[at[0]:at[1]]); strconv.Itoa(number) == first.id {
				exact = append(exact, host)
			}
		}
	}
	switch {
	case len(found) == 1 && !isAddress(first.host), len(found) == 1 && len(others) > 1:
		return found[0]
	case len(exact) == 1:
		return exact[0]
	}
	return ""
}

func isAddress(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// fits reports whether every server has the host of the pattern.
func fits(servers []*server, pattern func(id string) string) bool {
	for _, s := range servers {
		if pattern(s.id) != s.host {
			return false
		}
	}
	return true
}

// renumber is the host of s with another number at a place: as far from the present one as id is from the id of s.
func renumber(s *server, at []int, id string) string {
	text := s.host[at[0]:at[1]]
	number, err := strconv.ParseInt(text, 10, 32)
	from, _ := strconv.ParseInt(s.id, 10, 64)
	to, _ := strconv.ParseInt(id, 10, 64)
	if number += to - from; err != nil || number < 0 {
		return ""
	}
	width := 1
	if text[0] == '0' {
		width = len(text)
	}
	host := s.host[:at[0]] + fmt.Sprintf("%0*d", width, number) + s.host[at[1]:]
	if isAddress(s.host) && !isAddress(host) {
		return ""
	}
	return host
}
