package cli

import (
	"context"
	"crypto/tls"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Connection holds the settings with which a command connects to the client port of a server.
type Connection struct {
	Servers string        // value of --server: addresses, separated by commas
	Timeout time.Duration // value of --timeout

	RequestLimit int // see client.Config

	auth, sasl  string // each USER:PASSWORD or @FILE; "" means no login
	user, token string // the login to an account; see AccountLogin
	tls         tlsFlags
	readOnly    bool  // the command accepts a server that only reads
	retry       bool  // the command waits for servers that are starting
	settingsErr error // why the environment or the profile cannot be used

	bareHost string // the first host of --server for which the command has assumed the port without TLS

	unused []string // names of the flags whose logins the command does not use

	profile profile.Profile
	sources map[string]source // of the flags, by name
	demands *certificateDemands
	asked   *sync.Map // its keys are the addresses of the members that have sent a report; copies of the Connection share it

	stderr    io.Writer
	onWarning func(sdk.Warning) // see client.Config

	unanswered *atomic.Bool // a write of the command has got no answer; copies of the Connection share it
}

// ClientConfig returns the configuration of a client. It reads the files with certificates and passwords. The client reads
// them again at each connection.
func (c *Connection) ClientConfig() (config client.Config, err error) {
	config.OnWarning, config.ReadOnly, config.RequestLimit = c.onWarning, c.readOnly, c.RequestLimit
	config.Servers = splitList(c.Servers)
	current, err := c.tlsSource()
	if err != nil {
		return config, err
	}
	current = c.forLogin(current, config.Servers)
	if config.TLS = current(); config.TLS != nil {
		config.RenewTLS = func() (*tls.Config, error) { return current(), nil }
	}
	own := *c // the client's goroutine reads it, while the command may choose another login for its next session
	config.Auth, err = own.credentials()
	config.RenewAuth = own.credentials
	return config, err
}

// credentials returns the logins for ZooKeeper's protocol.
func (c *Connection) credentials() (all []client.Credential, err error) {
	sasl := c.usable("sasl", c.sasl)
	if err := CheckLogin("--sasl", sasl); err != nil {
		return nil, err
	}
	for _, login := range []struct{ flag, scheme, value string }{{"--auth", "digest", c.auth}, {"--sasl", "sasl", sasl}} {
		secret, err := ReadSecret(login.flag, login.value)
		if err != nil {
			return nil, err
		}
		if len(secret) > 0 {
			all = append(all, client.Credential{Scheme: login.scheme, Secret: secret})
		}
	}
	user, secret, err := c.AccountLogin()
	if user != "" {
		secret = user + ":" + secret
	}
	if secret != "" {
		all = append(all, client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(secret)})
	}
	return all, err
}

// TLSConfig returns the TLS configuration, or nil if the user gave no TLS flag.
func (c *Connection) TLSConfig() (*tls.Config, error) {
	current, err := c.tlsSource()
	if err != nil {
		return nil, err
	}
	return current(), nil
}

func (c *Connection) tlsSource() (tlsSource, error) {
	if c.settingsErr != nil {
		return nil, c.settingsErr
	}
	return c.tls.source()
}

// withSession opens a session, calls body, and closes the session. It ignores an error of closing.
func (c *Connection) withSession(ctx context.Context, body func(*client.Client) error) error {
	config, err := c.ClientConfig()
	if err != nil {
		return err
	}
	session, err := c.Dial(ctx, config)
	if err != nil {
		return AdviseTLS(err)
	}
	defer func() { _ = session.Close() }()
	return body(session)
}
