package zoocfg

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// address is where a server listens.
type address struct {
	host string // "" for all interfaces
	port int
	from string // the key that it is from
}

// String is the address as Grove's keys have it.
func (a *address) String() string { return net.JoinHostPort(a.host, strconv.Itoa(a.port)) }

// plainHost is a host without the brackets of an IPv6 address, and "" for all interfaces.
func plainHost(host string) string {
	host = strings.TrimSpace(host)
	if inner, ok := strings.CutPrefix(host, "["); ok {
		host = strings.TrimSuffix(inner, "]")
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		return ""
	}
	return host
}

var hostForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\pN._:%-]*$`) })

// listenHost is the host that Java listens at for the value of an address key: an empty one is the local host.
func listenHost(e entry) (string, error) {
	if e.value == "" {
		return "127.0.0.1", nil
	}
	host := plainHost(e.value)
	if !hostForm().MatchString(host) {
		return "", fmt.Errorf("%s: %s: %.60q is not a host", e.where, e.key, e.value)
	}
	return host, nil
}

// isLocal reports whether a host is only reached from the same machine.
func isLocal(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().IsLoopback()
	}
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	return host == "localhost" || strings.HasPrefix(host, "localhost.") || strings.HasSuffix(host, ".localhost") ||
		host == "ip6-localhost" || host == "ip6-loopback"
}

// differs reports whether two hosts are certainly not the same address. Names are not looked up.
func differs(a, b string) bool {
	first, err := netip.ParseAddr(strings.Replace(a, "localhost", "127.0.0.1", 1))
	if err != nil {
		return false
	}
	second, err := netip.ParseAddr(strings.Replace(b, "localhost", "127.0.0.1", 1))
	return err == nil && first.Unmap() != second.Unmap()
}

// static is the address that the file has in two keys, one for the port and one for the host; nil without the port.
func (t *translation) static(port, host string) (*address, error) {
	n, ok, err := t.port(port)
	if err != nil {
		return nil, err
	}
	where, told := t.take(host)
	if !ok {
		if told {
			return nil, fmt.Errorf("%s: %s is set, but %s is not", where.where, host, port)
		}
		return nil, nil
	}
	a := &address{port: n, from: port}
	if told {
		a.host, err = listenHost(where)
	}
	return a, err
}

// merged is the address of the line server.N, or else that of the keys. If there are both, ZooKeeper starts only when they
// agree, where the keys may say all interfaces.
func (t *translation) merged(static, line *address) (*address, error) {
	if static == nil || line == nil {
		if line == nil {
			return static, nil
		}
		return line, nil
	}
	if static.port != line.port || static.host != "" && (line.host == "" || differs(static.host, line.host)) {
		e, _ := t.get(static.from)
		return nil, fmt.Errorf("%s: %s says that clients connect to %s, and %s says %s: ZooKeeper does not start with both",
			e.where, static.from, static, line.from, line)
	}
	return line, nil
}
