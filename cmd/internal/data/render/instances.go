package render

import (
	"cmp"
	"encoding/json"
	"math"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// instance is a service instance as a template sees it.
type instance struct {
	ID, Address, HostPort string
	Port                  int
	Metadata              map[string]string
}

// Instances returns the children that 'grove register' or Curator's service discovery has written, sorted by name. It
// leaves out instances without a valid address, because templates put addresses into other programs' syntax.
func (n *node) Instances() (instances []instance) {
	n.of.service = true
	for _, child := range n.Children() {
		i, ok := parseInstance(n.of.tree.Data(child.name))
		switch {
		case !ok:
		case !isHostPort(i.HostPort):
			n.of.invalid[child.Path()] = i.HostPort
		default:
			instances = append(instances, i)
		}
	}
	return instances
}

func parseInstance(data []byte) (i instance, ok bool) {
	var stored struct {
		ID, Address   string
		Port, SSLPort int
		Payload       json.RawMessage
	}
	if json.Unmarshal(data, &stored) != nil || stored.ID == "" || stored.Address == "" {
		return i, false
	}
	i = instance{ID: stored.ID, Address: stored.Address, HostPort: stored.Address, Port: cmp.Or(stored.Port, stored.SSLPort)}
	if i.Port != 0 {
		i.HostPort = net.JoinHostPort(withoutBrackets(i.Address), strconv.Itoa(i.Port))
	}
	var payload map[string]json.RawMessage
	_ = json.Unmarshal(stored.Payload, &payload) // any other payload has no metadata
	i.Metadata = map[string]string{}
	for key, value := range payload {
		text := ""
		if json.Unmarshal(value, &text) != nil { // other programs also store numbers and booleans
			text = string(value)
		}
		i.Metadata[key] = text
	}
	delete(i.Metadata, "@class") // Curator adds the Java type of the payload
	return i, true
}

// withoutBrackets removes the brackets that some programs store around an IPv6 address.
func withoutBrackets(host string) string {
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") && strings.Contains(host, ":") {
		return host[1 : len(host)-1]
	}
	return host
}

// isHostPort reports whether a text is a host, with or without a port.
func isHostPort(text string) bool {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return IsHost(withoutBrackets(text))
	}
	number, err := strconv.ParseUint(port, 10, 64)
	return IsHost(host) && err == nil && number > 0 && number <= math.MaxUint16
}

var (
	hostName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\w[\w-]{0,62}\.)*\w[\w-]{0,62}\.?$`) })
	numeric  = regexp.MustCompile(`^[0-9.]+$`)
)

// IsHost reports whether a text is an IP address or a host name. Templates get only instances with a valid host.
func IsHost(text string) bool {
	const maxHostName = 254
	if address, err := netip.ParseAddr(text); err == nil {
		return address.Zone() == "" || hostName().MatchString(address.Zone())
	}
	return len(text) <= maxHostName && hostName().MatchString(text) && !numeric.MatchString(text)
}
