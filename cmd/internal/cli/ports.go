package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// WithPorts adds a port to each host in a list that has none: secure if the command speaks TLS, and otherwise plain.
func (c *Connection) WithPorts(list, plain, secure string) string {
	if c.speaksTLS() {
		return parse.WithPorts(list, secure)
	}
	return parse.WithPorts(list, plain)
}

func (c *Connection) speaksTLS() bool { return c.tls != tlsFlags{} }

// completeServers adds the missing ports to --server. A host gets the one for which the profile was chosen, so that the
// profile's token reaches no other port.
func (c *Connection) completeServers() {
	c.trimRoot()
	servers := strings.Split(c.Servers, ",")
	for i, server := range servers {
		servers[i] = c.WithPorts(cmp.Or(c.profile.Complete(server), server), parse.PlainPort, parse.SecurePort)
		if host := strings.TrimSpace(server); servers[i] != host && !c.speaksTLS() {
			c.bareHost = cmp.Or(c.bareHost, host)
		}
	}
	c.Servers = strings.Join(servers, ",")
}

// trimRoot removes a slash from the end of each address in --server. In ZooKeeper's connect strings, it means no chroot.
func (c *Connection) trimRoot() {
	c.Servers = strings.TrimSuffix(strings.ReplaceAll(strings.TrimSpace(c.Servers), "/,", ","), "/")
}

// refuseChroot returns an error if --server ends with a path, as ZooKeeper's connect strings can. The command would
// otherwise reach one of the other addresses, and use paths outside the chroot.
func (c *Connection) refuseChroot() error {
	_, rest, _ := strings.Cut(c.Servers, "/")
	chroot, _, _ := strings.Cut(rest, ",")
	if chroot == "" || strings.Contains(c.Servers, "://") {
		return nil
	}
	return fmt.Errorf("--server %s: grove takes no chroot; remove /%s there, and put it in front of each path", c.Servers, chroot)
}

// probeTimeout limits the wait for a port that may drop packets. A probe also takes at most a quarter of the time left.
const probeTimeout = time.Second

// Named returns the address that --admin means. A URL without a port has that of its scheme. A bare host has port 80 if
// an admin port answers there, as it does through a reverse proxy, and otherwise 9180.
func (a *AdminClient) Named(ctx context.Context) string {
	usual := parse.WithPorts(a.Address, parse.AdminPort)
	portless := strings.TrimSuffix(usual, ":"+parse.AdminPort) // an IPv6 address has got its brackets
	switch {
	case usual == a.Address:
		return strings.TrimPrefix(a.Address, "http://")
	case strings.Contains(a.Address, "://"):
		return strings.TrimPrefix(portless, "http://")
	case a.located != "":
		return a.located
	}
	for _, address := range []string{portless, usual} {
		if a.answersAt(ctx, address) {
			a.located = address
			return address
		}
	}
	return usual // the next call probes again, because the server may be starting
}

// answersAt reports whether an address leads to an admin port. It sends no login.
func (a *AdminClient) answersAt(ctx context.Context, address string) bool {
	limit := probeTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/4)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	resp, err := a.get(ctx, address, "/status", "")
	if err != nil {
		return false
	}
	if resp.StatusCode == http.StatusUnauthorized && resp.TLS == nil { // behind a proxy, the port may ask for a login
		defer resp.Body.Close()
		why, _ := io.ReadAll(io.LimitReader(resp.Body, 100)) // a part is good enough
		return strings.HasPrefix(string(why), "the admin port needs")
	}
	var status ServerStatus
	return decodePage(resp, &status) == nil && status.Node != ""
}
