package cli

import (
	"cmp"
	"context"
	"errors"
	"strings"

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
	servers := strings.Split(c.Servers, ",")
	for i, server := range servers {
		servers[i] = c.WithPorts(cmp.Or(c.profile.Complete(server), server), parse.PlainPort, parse.SecurePort)
	}
	c.Servers = strings.Join(servers, ",")
}

// Named returns the value of --admin with a port. That is 9180, unless only the usual port of HTTP or HTTPS answers, as
// that of a reverse proxy does.
func (a *AdminClient) Named(ctx context.Context) string {
	usual := parse.WithPorts(a.Address, parse.AdminPort)
	if usual == a.Address {
		return usual
	}
	if a.located != "" {
		return a.located
	}
	for _, address := range []string{usual, a.Address} {
		if a.answersAt(ctx, address) {
			a.located = address
			return address
		}
	}
	return usual
}

// answersAt reports whether an address leads to an admin port.
func (a *AdminClient) answersAt(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	var status ServerStatus
	err := a.GetJSON(ctx, address, "/status", &status)
	return err == nil && status.Node != "" || errors.Is(err, errAdminLogin)
}
