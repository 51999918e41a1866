package login

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// server is the member at which the user logs in.
type server struct {
	address string
	report  *zookeeper.ClusterReport

	tls             *tls.Config         // nil without TLS
	authorities     []*x509.Certificate // none: those of the system
	name, cert, key string              // the values of --tls-name, --tls-cert and --tls-key
}

// parseHosts returns the addresses to try for a list of HOST[:PORT], and a label for the first.
func parseHosts(list string) (addresses []string, label string, err error) {
	for item := range strings.SplitSeq(strings.ToLower(list), ",") {
		item = strings.TrimSpace(item)
		host, port, err := net.SplitHostPort(item)
		if err != nil {
			host, port = strings.Trim(item, "[]"), ""
		}
		_, number, err := parse.HostPort(net.JoinHostPort(host, cmp.Or(port, parse.SecurePort)))
		if err != nil || number == 0 || host == "" || strings.ContainsAny(host, "/@ ") || strings.Contains(host, ":") && net.ParseIP(host) == nil {
			return nil, "", fmt.Errorf("%.80q is no HOST or HOST:PORT", item)
		}
		switch port {
		case "":
			addresses, label = append(addresses, net.JoinHostPort(host, parse.SecurePort), net.JoinHostPort(host, parse.PlainPort)), cmp.Or(label, host)
		case parse.SecurePort, parse.PlainPort:
			addresses, label = append(addresses, item), cmp.Or(label, host)
		default:
			addresses, label = append(addresses, item), cmp.Or(label, host+"-"+port)
		}
	}
	return addresses, label, nil
}

// connect returns the first server that answers, once the user trusts it.
func (l *login) connect(ctx context.Context, addresses []string) (*server, error) {
	s, err := l.newServer()
	if err != nil {
		return nil, err
	}
	var chain []*x509.Certificate
	err = l.env.Conn.AwaitStart(ctx, cli.IsStarting, func() (err error) {
		for _, s.address = range addresses {
			var failure error
			if chain, failure = l.glance(ctx, s); failure == nil {
				return nil
			}
			if !cli.IsStarting(failure) { // the server is there, and the next port may be one without TLS
				return fmt.Errorf("connect to %s: %w", s.address, failure)
			}
			err = failure
		}
		return fmt.Errorf("no server answers at %s: %w", strings.Join(addresses, " or "), err)
	})
	switch {
	case cli.IsStarting(err), errors.Is(err, survey.ErrNoReport):
		return nil, cli.AdvisePort(cli.AdviseTLS(err), s.address)
	case err != nil:
		return nil, cli.AdviseTLS(err)
	case chain == nil:
		s.tls, s.name, s.cert, s.key = nil, "", "", ""
		return s, nil
	case len(s.authorities) == 0:
		if s.authorities, err = l.chooseAuthority(ctx, s, chain); err != nil {
			return nil, err
		}
		s.tls.RootCAs = poolOf(s.authorities)
	}
	ctx, cancel := context.WithTimeout(ctx, l.env.Conn.Timeout)
	defer cancel()
	if s.report, err = cli.FetchClusterReport(ctx, s.address, s.tls); err != nil { // anybody may have sent the first one
		return nil, cli.AdviseTLS(fmt.Errorf("connect to %s: %w", s.address, err))
	}
	return s, nil
}

// newServer returns the TLS settings of the flags. The former profile adds the name and the user's certificate.
func (l *login) newServer() (s *server, err error) {
	s = &server{tls: &tls.Config{MinVersion: tls.VersionTLS12}, cert: l.value("tls-cert"), key: l.value("tls-key")}
	s.name = cmp.Or(l.value("tls-name"), l.former.Values["tls-name"])
	s.tls.ServerName = s.name
	if s.cert == "" {
		s.cert, _ = l.former.Value("tls-cert")
		s.key, _ = l.former.Value("tls-key")
	}
	if s.cert != "" {
		pair, err := pemfile.KeyPair(s.cert, cmp.Or(s.key, s.cert))
		if err != nil {
			return nil, fmt.Errorf("--tls-cert, --tls-key: %w", err)
		}
		s.tls.Certificates = []tls.Certificate{pair}
	}
	if file := l.value("tls-ca"); file != "" && l.fingerprint == "" && !l.noTLS {
		if s.authorities, err = pemfile.Certificates(file); err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
		s.tls.RootCAs = poolOf(s.authorities)
	}
	return s, nil
}

// glance gets the report of a server, and sends no secret. It returns the certificates that the server shows, or nil if
// it speaks no TLS. It checks them only against --tls-ca.
func (l *login) glance(ctx context.Context, s *server) (chain []*x509.Certificate, err error) {
	ctx, cancel := context.WithTimeout(ctx, l.env.Conn.Timeout)
	defer cancel()
	if !l.noTLS {
		config := s.tls.Clone()
		config.InsecureSkipVerify = len(s.authorities) == 0
		config.VerifyConnection = func(state tls.ConnectionState) error {
			chain = state.PeerCertificates
			return nil
		}
		s.report, err = cli.FetchClusterReport(ctx, s.address, config)
		if chain != nil || cli.IsUnreachable(err) || ctx.Err() != nil || cli.IsTLSRefusal(err) {
			return chain, err
		}
	}
	secureErr := err
	s.report, err = cli.FetchClusterReport(ctx, s.address, nil)
	switch {
	case err == nil && l.wantsTLS():
		return nil, errors.New("the server does not speak TLS at this port: give the port of listen.zookeeper_tls, or --no-tls")
	case err != nil:
		return nil, cmp.Or(secureErr, err)
	}
	return nil, nil
}

// wantsTLS reports whether the user has asked for TLS, now or at the last login.
func (l *login) wantsTLS() bool {
	asked := l.value("tls") == "true" || l.value("tls-ca")+l.value("tls-cert")+l.value("tls-name")+l.fingerprint != ""
	return !l.noTLS && (asked || l.former.Values["tls"] == "true")
}

// staysLocal reports whether the profile must not send a token to another machine. checkPrivacy has passed.
func (l *login) staysLocal(s *server) bool {
	host, _, _ := net.SplitHostPort(s.address)
	return s.tls == nil && !l.noTLS && cli.IsLoopback(host)
}

// checkPrivacy returns an error if others could read the password on its way, and the user has not accepted that.
func (l *login) checkPrivacy(s *server) error {
	host, _, _ := net.SplitHostPort(s.address)
	accepted := l.noTLS || l.former.Values[profile.Account] != "" && l.former.Serves(s.address)
	if s.tls != nil || cli.IsLoopback(host) || accepted {
		return nil
	}
	return fmt.Errorf("the server at %s does not speak TLS, so others can read your password and your token: --no-tls accepts that", s.address)
}
