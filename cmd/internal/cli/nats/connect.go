package nats

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// target holds the URL of the NATS server, and the login for it.
type target struct {
	url, login string
	urlFlag    *pflag.Flag
}

func (s *target) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&s.url, "url", nats.DefaultURL, "`URL` of the NATS server, or of several, separated by commas; in a profile: nats-url")
	flags.StringVar(&s.login, "login", "", "log in to the NATS server as `USER:PASSWORD`, in place of --user; @FILE reads both from a file; in a profile: nats-login")
	s.urlFlag = flags.Lookup("url")
	s.urlFlag.Annotations = map[string][]string{cli.ProfileKey: {cli.NATSURLKey}}
	flags.Lookup("login").Annotations = map[string][]string{cli.ProfileKey: {cli.NATSLoginKey}}
}

// connect connects to a NATS server. If the server requires TLS, it uses the files of --tls-ca, --tls-cert and --tls-key.
// These flags have no effect on a server without TLS.
func connect(ctx context.Context, conn *cli.Connection, s target, options ...nats.Option) (*nats.Conn, error) {
	config, err := conn.TLSConfig()
	if err != nil {
		return nil, err
	}
	options = append(options, nats.Timeout(conn.Timeout), func(o *nats.Options) error {
		o.TLSConfig = config
		return nil
	})
	login, err := s.loginOption(conn)
	if err != nil {
		return nil, err
	}
	options = append(options, login)
	var nc *nats.Conn
	if err := conn.AwaitStart(ctx, isDown, func() (err error) {
		nc, err = nats.Connect(s.url, options...)
		return err
	}); err != nil {
		if errors.Is(err, nats.ErrAuthorization) && s.login == "" && s.withholds(conn) {
			err = fmt.Errorf("%w; the account of the profile or the environment is not sent to --url: add --login, --user or --token", err)
		}
		return nil, fmt.Errorf("connect to %s: %w", redactURLs(s.url), err)
	}
	return nc, nil
}

// withholds reports whether the user may not have meant its account for this server: the URL is on the command line, and
// the login is not.
func (s target) withholds(conn *cli.Connection) bool {
	return (conn.Inherited("user") || conn.Inherited("token")) && s.urlFlag.Changed && !conn.Inherited("url")
}

// loginOption returns the login of --login, or else that of --user or --token. One on the command line comes first.
func (s target) loginOption(conn *cli.Connection) (nats.Option, error) {
	user, account, err := conn.AccountLogin()
	typed := account != "" && !conn.Inherited("user") && !conn.Inherited("token")
	if s.login == "" || typed && conn.Inherited("login") {
		if s.withholds(conn) {
			return nats.Token(""), nil
		}
		if user == "" {
			return nats.Token(account), err
		}
		return nats.UserInfo(user, account), err
	}
	secret, err := cli.ReadSecret("--login", s.login)
	name, password, ok := strings.Cut(string(secret), ":")
	if err == nil && !ok && len(secret) > 0 {
		err = cli.UsageError(errors.New("--login: it has no colon between USER and PASSWORD"))
	}
	return nats.UserInfo(name, password), err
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
