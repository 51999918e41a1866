package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// Port names a port of a cluster besides the one of --server.
type Port string

// The ports. A profile has the URLs of each under the key PORT-url.
const (
	PortAdmin Port = "admin"
	PortHTTP  Port = "http"
	PortNATS  Port = "nats"
	PortEtcd  Port = "etcd"
)

// Key returns the key under which a profile has the URLs of the port.
func (p Port) Key() string { return string(p) + "-url" }

// ErrPortsUnknown is in the error when a server says nothing about its other ports.
var ErrPortsUnknown = errors.New("zookeeper.four_letter_words lacks conf")

// Endpoint says how to reach a port of a cluster.
type Endpoint struct {
	URLs []string    // SCHEME://HOST:PORT, of one or more members
	TLS  *tls.Config // nil selects the system's authorities if the URLs ask for TLS

	RenewTLS func() *tls.Config // returns TLS with the present content of its files

	Assumed  bool // the port fits the cluster, but the cluster has not named this way to it
	External bool // it is a NATS server that Grove does not run

	// Login returns the user and the password, or only a token, or nothing. Each call reads the file with the secret again.
	Login func() (user, secret string, err error)
}

// Endpoint returns a port of the cluster that the command addresses. It takes the URLs from the profile, or else asks the
// server at --server. If that knows no sure way to NATS, Endpoint looks for one. The caller adds to an error with which flag
// the user can name the port.
//
// For the admin port, [AdminClient] also obeys --admin, and checks that the port belongs to the server at --server.
func (c *Connection) Endpoint(ctx context.Context, port Port) (Endpoint, error) {
	if list := c.profile.Values[port.Key()]; list != "" && c.settingsErr == nil {
		return c.endpoint(port, splitList(list), true)
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	report, server, err := c.ClusterReport(ctx)
	if err != nil {
		return Endpoint{}, AdviseTLS(err)
	}
	found, err := PortURL(report, server, port, c.speaksTLS())
	search := portSearch{c, report, server}
	if port == PortNATS && (err != nil || search.isForwarded()) {
		other := search.findNATS(ctx, found)
		if other != "" && other != found {
			external := report.Directory != nil && report.Directory.ExternalNATS
			endpoint, err := c.endpoint(port, []string{other}, !external)
			endpoint.Assumed, endpoint.External = true, external
			return endpoint, err
		}
	}
	if err != nil {
		return Endpoint{}, err
	}
	return c.endpoint(port, []string{found}, true)
}

// EndpointAt returns the endpoint of a port whose URLs are known.
func (c *Connection) EndpointAt(port Port, urls []string) (Endpoint, error) {
	return c.endpoint(port, urls, false)
}

// endpoint implements EndpointAt. ofMembers says that the URLs belong to the members of the cluster.
func (c *Connection) endpoint(port Port, urls []string, ofMembers bool) (Endpoint, error) {
	secure := !slices.ContainsFunc(urls, isPlain)
	endpoint := Endpoint{URLs: urls, Login: func() (string, string, error) { return c.passwordLogin(port, secure) }}
	current, err := c.tlsSource()
	if err != nil {
		return endpoint, err
	}
	var addresses []string
	for _, text := range urls {
		_, address, _ := strings.Cut(text, "://")
		addresses = append(addresses, address)
	}
	if ofMembers {
		current = c.acceptMembers(current, addresses)
	}
	if port != PortNATS { // that port takes no certificate for a login
		current = c.forLogin(current, addresses)
	}
	endpoint.RenewTLS, endpoint.TLS = current, current()
	return endpoint, nil
}

// PortURL returns the URL at which this machine reaches a port of the server that has sent a report from an address. It
// refuses a URL that may lead to another cluster, and if the report came over TLS, one that would reveal a login.
func PortURL(report *zookeeper.ClusterReport, server string, port Port, secure bool) (string, error) {
	if report.Directory == nil {
		return "", fmt.Errorf("the server at %s does not say where its %s port is: %w", server, port, ErrPortsUnknown)
	}
	listed, exists := report.Directory.URLs[string(port)]
	if port == PortAdmin {
		listed, exists = adminURL(report.Admin), report.Admin != ""
	}
	at, err := url.Parse(listed)
	switch {
	case !exists:
		return "", fmt.Errorf("the server at %s has no %s port", server, port)
	case listed == "":
		return "", fmt.Errorf("the %s port of the server at %s is not ready: %w", port, server, ErrStarting)
	case err != nil || at.Port() == "":
		return "", fmt.Errorf("the server at %s has its %s port at %q, which is no URL", server, port, listed)
	}
	host, dialed, _ := net.SplitHostPort(server)
	_, bound, _ := net.SplitHostPort(report.Listen)
	local := IsLoopback(at.Hostname())
	switch {
	case !local && !parse.IsWildcard(at.Host):
		if dialed == bound && isAddressOf(report.Listen, at.Hostname()) { // the certificate may have only the name
			at.Host = net.JoinHostPort(host, at.Port())
		}
	case dialed != bound:
		return "", fmt.Errorf("the server at %s is behind a forwarded port, so its %s port may not be at %s", server, port, listed)
	case local && !IsLoopback(host):
		return "", fmt.Errorf("the server at %s has its %s port at %s, which only its own machine can reach", server, port, listed)
	case !local || isAddressOf(report.Listen, at.Hostname()):
		at.Host = net.JoinHostPort(host, at.Port())
	}
	if secure && isPlain(listed) && !IsLoopback(at.Hostname()) {
		return "", fmt.Errorf("the server at %s has its %s port at %s, without TLS", server, port, at)
	}
	return at.String(), nil
}

// isAddressOf reports whether a listener is bound to a host.
func isAddressOf(listener, host string) bool {
	bound, _, _ := net.SplitHostPort(listener)
	return bound == host
}

// IsLoopback reports whether a host is this machine, so that nobody else sees what is sent to it.
func IsLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func isPlain(url string) bool {
	return !strings.HasPrefix(url, secureScheme) && !strings.HasPrefix(url, "tls://")
}

// adminURL returns the URL for a value of --admin.
func adminURL(address string) string {
	if strings.HasPrefix(address, secureScheme) {
		return address
	}
	return "http://" + address
}

// splitList returns the items of a list with commas.
func splitList(list string) (items []string) {
	for item := range strings.SplitSeq(list, ",") {
		items = append(items, strings.TrimSpace(item))
	}
	return items
}
