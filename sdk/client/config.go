package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	defaultTimeout = 10 * time.Second
	requestLimit   = wire.DefaultFrameLimit // a server hangs up on a longer one
	replyLimit     = 65 << 20               // the largest value, with room for its Stat

	minAttempt = time.Second // for one server
	firstPause = 100 * time.Millisecond
	longPause  = time.Second
	closeWait  = 2 * time.Second
)

// Config says where to connect and as whom. The zero value of every field but Servers is good.
type Config struct {
	// Servers are the addresses, host:port. They are tried in turn, from a random one on.
	Servers []string
	// Timeout is the session time-out to ask for, 10 s unless set; the server may give another. Without a
	// connection for so long the session expires, and its ephemeral nodes are gone.
	Timeout time.Duration
	// TLS, when set, is what connections are secured with. The server's name comes from its address unless set.
	TLS *tls.Config
	// ReadOnly also takes a server that only reads: it has no quorum, or its cluster follows a ZooKeeper ensemble.
	ReadOnly bool
	// Auth is sent on every connection before anything else.
	Auth []Credential
	// RenewAuth, when set, returns the credentials for each new connection, in place of Auth. So the session outlives a
	// token or a password if the next one is there before the server ends the old one. [SecretFile] returns such a function.
	// After an error the client sends the credentials that it had before, at first those of Auth; without any, Dial fails.
	RenewAuth func() ([]Credential, error)
	// RenewTLS, when set, returns the configuration for each new connection, in place of TLS, which must be set too. So the
	// session outlives a certificate or a CA. After an error the client uses the configuration that it had before, at first
	// TLS. Many goroutines may call it.
	RenewTLS func() (*tls.Config, error)
	// Dial, when set, makes the connections, as through a proxy. TLS is spoken on them if it is set too.
	// After a call of [Client.AliveUntil] it also makes the connections for health checks, when a reply is late.
	// A client makes one call at a time, unless the call for a health check continues after its context has ended.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// RequestLimit is the length in bytes of the longest request that the client sends. The default is that of a server,
	// 1,048,575. Grove refuses a request above its own limit, and ZooKeeper closes the connection.
	RequestLimit int
	// OnWarning, when set, gets the warnings of rules about each write that succeeds, before its call returns. Many goroutines
	// may call it at once. [Client.Do] then also returns them in the result. It costs a read behind each write.
	OnWarning func(sdk.Warning)
	// OnUnknownOutcome, when set, gets each write that was sent and has got no reply, before its call returns. It must not keep
	// or change the operation. Many goroutines may call it at once. See [ErrUnknownOutcome].
	OnUnknownOutcome func(sdk.Op)
	// StrictCaches makes a [Cache] keep its last state for as long as writers overtake its reads. Its first load waits too.
	StrictCaches bool
}

// Credential proves an identity. For the schemes "digest" and "sasl" the secret is "user:password"; with "sasl" the
// client logs in by SASL DIGEST-MD5, and does not send the password.
//
// For [sdk.SchemeAccount] the secret is "user:password" or a token, and Dial fails with [sdk.CodeAuthFailed] if it is wrong.
// When the login is revoked and Config.RenewAuth has no other, the client ends with an error that also wraps
// [sdk.ErrRevoked].
type Credential struct {
	Scheme string
	Secret []byte
}

func (c Config) withDefaults() (Config, error) {
	if len(c.Servers) == 0 {
		return c, errors.New("no servers to connect to")
	}
	if c.RenewTLS != nil && c.TLS == nil {
		return c, errors.New("RenewTLS needs TLS")
	}
	if c.Timeout <= 0 {
		c.Timeout = defaultTimeout
	}
	return c, nil
}
