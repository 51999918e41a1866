package nats

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk"
)

// target holds the values of --url and --login.
type target struct{ url, login string }

func (s *target) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&s.url, "url", "", "`URL` of the NATS server, or of several, separated by commas; in a profile: nats-url; without it, that of the cluster at --server")
	flags.Lookup("url").DefValue = nats.DefaultURL // see clusterEndpoint
	flags.StringVar(&s.login, "login", "", "log in to the NATS server as `USER[:PASSWORD]`, in place of --user; @FILE reads both from a file; in a profile: nats-login")
}

// connect connects to a NATS server. With --tls-ca or --tls-cert it requires TLS, except as dialExternal says.
func connect(ctx context.Context, conn *cli.Connection, s target, options ...nats.Option) (nc *nats.Conn, err error) {
	options = append(options, nats.Timeout(conn.Timeout))
	external := false
	starting := func(err error) bool { return isDown(err) || errors.Is(err, cli.ErrStarting) }
	err = conn.AwaitStart(ctx, starting, func() error {
		if nc, err = s.dialEndpoint(ctx, conn, options); err == nil {
			return nil
		}
		urls := s.externalURLs(ctx, conn, err)
		if external = urls != ""; external {
			nc, err = s.dialExternal(conn, urls, options)
		}
		return err
	})
	switch {
	case !errors.Is(err, nats.ErrAuthorization):
	case external:
		return nil, fmt.Errorf("%w; the cluster publishes to external NATS servers: pass one of their users with --login", err)
	case s.withholds(conn):
		err = fmt.Errorf("%w; the account of the profile or the environment is not sent to --url: add --login, --user or --token", err)
	case s == (target{}) && !conn.UsesSavedToken():
		err = fmt.Errorf("%w: %w", err, cli.ErrLoginRefused)
	}
	return nc, s.explainRefusal(conn, err)
}

// dialEndpoint connects to the result of endpoint.
func (s *target) dialEndpoint(ctx context.Context, conn *cli.Connection, options []nats.Option) (*nats.Conn, error) {
	endpoint, err := s.endpoint(ctx, conn)
	if err != nil {
		return nil, err
	}
	if endpoint.External { // it gets only the logins that --url gets
		s.url = endpoint.URLs[0]
		s.chooseLogin(conn, &endpoint)
	}
	nc, err := dial(endpoint, options)
	if err == nil && endpoint.Assumed {
		conn.Note("using NATS at " + redactURLs(endpoint.URLs[0]) + ", which the server has not named; --url chooses another")
	}
	return nc, err
}

// explainRefusal marks the refusal of a saved token, so that the program advises a new login.
func (s target) explainRefusal(conn *cli.Connection, err error) error {
	if errors.Is(err, nats.ErrAuthorization) && conn.UsesSavedToken() && s == (target{}) && !errors.Is(err, sdk.ErrWrongLogin) {
		return fmt.Errorf("%w: %w", err, sdk.ErrWrongLogin)
	}
	return err
}

// endpoint returns the NATS server of --url, or else that of the cluster, with the login for it.
func (s target) endpoint(ctx context.Context, conn *cli.Connection) (endpoint cli.Endpoint, err error) {
	if s.url != "" {
		endpoint, err = conn.EndpointAt(cli.PortNATS, strings.Split(withPorts(s.url), ","))
	} else {
		endpoint, err = clusterEndpoint(ctx, conn)
	}
	s.chooseLogin(conn, &endpoint)
	return endpoint, err
}

// chooseLogin gives an endpoint the login of --login, or none if the account is not meant for it.
func (s target) chooseLogin(conn *cli.Connection, endpoint *cli.Endpoint) {
	if s.login != "" {
		endpoint.Login = func() (string, string, error) { return cli.ReadLogin("--login", s.login) }
	} else if s.withholds(conn) {
		endpoint.Login = func() (string, string, error) { return "", "", nil }
	}
}

// withPorts adds the usual port to each host in a list that is no URL. The client knows that of each scheme.
func withPorts(list string) string {
	servers := strings.Split(list, ",")
	for i, server := range servers {
		if !strings.Contains(server, "://") {
			servers[i] = parse.WithPorts(server, "4222")
		}
	}
	return strings.Join(servers, ",")
}

// clusterEndpoint returns the NATS server of the cluster that the command addresses. It takes the default URL only if the
// user has named no cluster, or one at the default address that cannot tell.
func clusterEndpoint(ctx context.Context, conn *cli.Connection) (cli.Endpoint, error) {
	if _, err := conn.TLSConfig(); err != nil {
		return cli.Endpoint{}, err
	}
	endpoint, err := conn.Endpoint(ctx, cli.PortNATS)
	switch {
	case err == nil && (!endpoint.Assumed || conn.NamesServers()):
		return endpoint, nil
	case !conn.NamesServers(), conn.Servers == cli.DefaultServers && errors.Is(err, cli.ErrPortsUnknown):
		return conn.EndpointAt(cli.PortNATS, []string{nats.DefaultURL})
	}
	return endpoint, fmt.Errorf("%w; name the NATS server with --url", err)
}

// withholds reports whether the user may not have meant its account for this server: the URL is on the command line, and
// the login is not. The profile's login for NATS goes to every server.
func (s target) withholds(conn *cli.Connection) bool {
	return s.url != "" && s.login == "" && !usesNATSLogin(conn) && (conn.Inherited("user") || conn.Inherited("token") || conn.Inherited("sasl"))
}

// usesNATSLogin reports whether the command logs in with the profile's login for NATS.
func usesNATSLogin(conn *cli.Connection) bool {
	return conn.Profile().Values[profile.NATSLogin] != "" && !conn.LoginOverrides(profile.NATSLogin)
}

// dial connects to an endpoint. The client reads the login again at each reconnection, and keeps the last one if that fails.
func dial(endpoint cli.Endpoint, options []nats.Option) (*nats.Conn, error) {
	user, secret, err := endpoint.Login()
	if err != nil {
		return nil, err
	}
	renew := func() (string, string) { // the client calls it with its mutex held
		if nextUser, nextSecret, err := endpoint.Login(); err == nil {
			user, secret = nextUser, nextSecret
		}
		return user, secret
	}
	servers := strings.Join(endpoint.URLs, ",")
	conn, err := nats.Connect(servers, append(options, func(o *nats.Options) error {
		useTLS(o, endpoint)
		if len(endpoint.URLs) > 1 && o.CustomDialer == nil {
			o.CustomDialer = newImpatientDialer(len(endpoint.URLs), o.Timeout)
		}
		switch {
		case strings.Contains(servers, "@"): // the login in a URL comes first
		case user != "":
			o.UserInfo = renew
		case secret != "":
			o.TokenHandler = func() string {
				_, token := renew()
				return token
			}
		}
		return nil
	})...)
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "read" && failed.Timeout() { // a NATS server speaks first
		err = fmt.Errorf("%w; check that this is the port of nats.listen", err)
	}
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", redactURLs(servers), err)
	}
	return conn, nil
}

// useTLS makes the client read the CAs and its certificate again at each reconnection.
func useTLS(o *nats.Options, endpoint cli.Endpoint) {
	if o.TLSConfig = endpoint.TLS; o.TLSConfig == nil {
		return
	}
	o.RootCAsCB = func() (*x509.CertPool, error) { return endpoint.RenewTLS().RootCAs, nil }
	if len(endpoint.TLS.Certificates) > 0 {
		o.TLSCertCB = func() (tls.Certificate, error) { return endpoint.RenewTLS().Certificates[0], nil }
	}
}

// isDown reports whether no NATS server runs, or one has stopped while the client connected.
func isDown(err error) bool {
	return errors.Is(err, nats.ErrNoServers) || cli.IsDown(err)
}

// redactURLs hides the passwords in a comma-separated list of URLs.
func redactURLs(servers string) string {
	list := strings.Split(servers, ",")
	for i, server := range list {
		if u, err := url.Parse(strings.TrimSpace(server)); err == nil {
			list[i] = u.Redacted()
		}
	}
	return strings.Join(list, ",")
}
