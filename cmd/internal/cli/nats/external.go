package nats

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// reportTimeout limits how much the question for external servers delays the error of a connection.
const reportTimeout = 3 * time.Second

// externalURLs returns the cluster's nats.url if that setting can explain why a connection has failed, and otherwise "".
// The profiles of 'grove init' still have the URLs and the CA of the embedded servers.
func (s target) externalURLs(ctx context.Context, conn *cli.Connection, cause error) string {
	switch {
	case !conn.NamesServers(), errors.Is(cause, nats.ErrAuthorization):
		return ""
	case s.url != "" && !conn.Inherited("tls-ca"):
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, min(conn.Timeout, reportTimeout))
	defer cancel()
	report, server, err := conn.ClusterReport(ctx)
	if err != nil || report.Directory == nil {
		return ""
	}
	urls := strings.Split(report.Directory.URLs["external_nats"], ",")
	if host, _, _ := net.SplitHostPort(server); s.url == "" && !cli.IsLoopback(host) {
		urls = slices.DeleteFunc(urls, func(text string) bool { // on this machine, it would lead to another server
			u, err := url.Parse(text)
			return err != nil || cli.IsLoopback(u.Hostname())
		})
	}
	return strings.Join(urls, ",")
}

// dialExternal connects to --url, or else to the URLs to which the cluster publishes. Those never get a Grove account.
// A CA on the command line requires TLS. With a CA from the profile or the environment, mayLackTLS decides.
func (s target) dialExternal(conn *cli.Connection, urls string, options []nats.Option) (*nats.Conn, error) {
	endpoint, err := conn.EndpointAt(cli.PortNATS, strings.Split(withPorts(cmp.Or(s.url, urls)), ","))
	if err != nil {
		return nil, err
	}
	if s.url == "" && !usesNATSLogin(conn) {
		endpoint.Login = func() (string, string, error) { return "", "", nil }
	}
	s.chooseLogin(conn, &endpoint)
	if endpoint.TLS == nil || !conn.Inherited("tls-ca") || !mayLackTLS(endpoint.URLs, urls) {
		return dial(endpoint, options)
	}
	// The client returns only the error of its last server, which may be down. So each server gets its own attempt.
	for _, server := range endpoint.URLs {
		single := endpoint
		single.URLs = []string{server}
		probe, err := dial(single, []nats.Option{nats.Name(observerName), nats.Timeout(min(conn.Timeout, reportTimeout))})
		probe.Close() // Close accepts a nil connection
		if errors.Is(err, nats.ErrSecureConnWanted) {
			endpoint.TLS = nil
		}
		if err == nil || endpoint.TLS == nil {
			break
		}
	}
	return dial(endpoint, options)
}

// mayLackTLS reports whether no URL requires TLS, and each server is on this machine or among the publisher's URLs.
func mayLackTLS(servers []string, publisherURLs string) bool {
	var published []string
	for text := range strings.SplitSeq(publisherURLs, ",") {
		published = append(published, plainAddress(text))
	}
	return !slices.Contains(published, "") && !slices.ContainsFunc(servers, func(server string) bool {
		address := plainAddress(server)
		host, _, err := net.SplitHostPort(address)
		return err != nil || !cli.IsLoopback(host) && !slices.Contains(published, address)
	})
}

// plainAddress returns the host and port of a server, or "" if its URL has a scheme other than nats.
func plainAddress(server string) string {
	if !strings.Contains(server, "://") {
		server = "nats://" + server
	}
	u, err := url.Parse(server)
	if err != nil || u.Scheme != "nats" {
		return ""
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "4222"))
}
