package zoocfg

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// server is one line server.ID=host:peer:election[:role][;[address:]client][;[address:]secureClient].
type server struct {
	entry    entry
	id       string
	host     string // "" for all interfaces
	peer     string // port for the other nodes
	observer bool
	client   *address // for clients as it stands there, nil for none
	secure   *address // the same, with TLS
	others   bool     // has more addresses than this one
}

const serverPrefix = "server."

// less compares the numbers of two servers.
func (s *server) less(other *server) bool { return compare(s, other) < 0 }

func compare(a, b *server) int {
	return cmp.Or(cmp.Compare(len(a.id), len(b.id)), cmp.Compare(a.id, b.id)) // without zeros in front
}

func parseServer(e entry) (*server, error) {
	id, err := parseID(strings.TrimPrefix(e.key, serverPrefix))
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", e.where, e.key, err)
	}
	s := &server{entry: e, id: id}
	parts := strings.Split(e.value, ";")
	if err = s.parsePeers(parts[0]); err == nil && len(parts) > 1 {
		s.client, err = s.parseClient(parts[1])
	}
	if err == nil && len(parts) > 2 {
		s.secure, err = s.parseClient(parts[2])
	}
	if err == nil && len(parts) > 3 {
		err = fmt.Errorf("%q has more than two addresses for clients", e.value)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", e.where, e.key, err)
	}
	return s, nil
}

// parsePeers reads the part for the other servers. Of several addresses, the first one counts.
func (s *server) parsePeers(text string) error {
	first, _, others := strings.Cut(text, "|")
	s.others = others
	fields := splitHost(first)
	if len(fields) < 3 || len(fields) > 4 || fields[0] == "" || !hostForm().MatchString(fields[0]) {
		return fmt.Errorf("%q is not host:port:port", first)
	}
	for _, port := range fields[1:3] {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf("%q is not a port", port)
		}
	}
	if fields[1] == fields[2] {
		return fmt.Errorf("%q has the same port twice", first)
	}
	s.host, s.peer = plainHost(fields[0]), fields[1]
	if len(fields) == 4 {
		role := strings.ToLower(fields[3])
		if s.observer = role == "observer"; !s.observer && role != "participant" {
			return fmt.Errorf("%q is neither participant nor observer", fields[3])
		}
	}
	return nil
}

// parseClient reads a port, or an address and a port.
func (s *server) parseClient(text string) (*address, error) {
	if text = strings.TrimSpace(text); text == "" {
		return nil, nil
	}
	fields := splitHost(text)
	port, err := strconv.ParseUint(fields[len(fields)-1], 10, 16)
	if err != nil || len(fields) > 2 || !hostForm().MatchString(fields[0]) {
		return nil, fmt.Errorf("%q is not a port for clients, or host:port", text)
	}
	a := &address{port: int(port), from: s.entry.key}
	if len(fields) == 2 {
		a.host = plainHost(fields[0])
	}
	return a, nil
}

// splitHost cuts at colons, but not inside of brackets, which it drops.
func splitHost(s string) []string {
	var fields []string
	s = strings.TrimSpace(s)
	if rest, ok := strings.CutPrefix(s, "["); ok {
		host, ports, _ := strings.Cut(rest, "]")
		fields = append(fields, host)
		s = strings.TrimPrefix(ports, ":")
	}
	for field := range strings.SplitSeq(s, ":") {
		fields = append(fields, strings.TrimSpace(field))
	}
	return fields
}

// readServers reads the lines of the members, in the order of their numbers.
func readServers(s *Source) (list []*server, err error) {
	keys := make(map[string]string) // by id
	for _, e := range s.entries {
		if last, _ := s.get(e.name); !strings.HasPrefix(e.name, serverPrefix) || last != e {
			continue
		}
		one, err := parseServer(e)
		if err != nil {
			return nil, err
		}
		if key, twice := keys[one.id]; twice {
			return nil, fmt.Errorf("%s: %s: is the same server as %s", e.where, e.key, key)
		}
		list, keys[one.id] = append(list, one), e.key
	}
	slices.SortFunc(list, compare)
	return list, nil
}
