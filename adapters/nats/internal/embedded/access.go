package embedded

import (
	"crypto/tls"
	"fmt"
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
)

// Access holds the users and the TLS files with which clients connect. It outlasts the restarts of a server, so that these
// do not depend on files that an operator is editing.
type Access struct {
	mu      sync.RWMutex // guards the fields below; a login holds it while it registers its user
	rules   *rules
	running *Server // that follows the changes; nil for none
}

// rules holds one reading of the users and the TLS files. It does not change.
type rules struct {
	logins
	tls          func() *tls.Config // nil without TLS
	certificates bool               // clients need one
}

// NewAccess reads the users and the TLS files of c.
func NewAccess(c Config) (*Access, error) {
	a := new(Access)
	return a, a.Reload(c)
}

// Reload reads the users and the TLS files of c, and changes nothing after an error. The running server disconnects the
// clients whose user is gone or has another password or other permissions, as nats-server does.
func (a *Access) Reload(c Config) (err error) {
	next := &rules{certificates: c.TLSCert != "" && c.TLSCA != ""}
	if next.logins, err = c.logins(); err != nil {
		return err
	}
	if c.TLSCert != "" {
		if next.tls, err = c.tlsConfig(); err != nil {
			return err
		}
	}
	a.mu.Lock()
	old, running := a.rules, a.running
	a.rules = next
	a.mu.Unlock()
	if running != nil {
		running.follow(old, next)
	}
	return nil
}

func (a *Access) current() *rules {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.rules
}

// attach makes s follow later changes, and catches up with those since it has read its rules.
func (a *Access) attach(s *Server, read *rules) {
	a.mu.Lock()
	a.running = s
	now := a.rules
	a.mu.Unlock()
	if now != read {
		s.follow(read, now)
	}
}

// greeting holds what a server announces to its clients before they log in, and what they may do without a login.
// Only a restart changes it.
type greeting struct{ anonymous, open, tls, certificates bool }

func (r *rules) greeting() greeting {
	return greeting{
		anonymous: r.anonymous != nil, open: r.anonymous != nil && r.anonymous.Permissions == nil,
		tls: r.tls != nil, certificates: r.certificates,
	}
}

// IsOpen reports whether a client without a login may do all that a user can.
func (s *Server) IsOpen() bool { return s.greeting.open }

// Outdated returns a channel that is closed when the server must restart, because a reload has turned TLS, client
// certificates or the need for a login on or off.
func (s *Server) Outdated() <-chan struct{} { return s.outdated }

// follow applies a change of the rules to the clients that are connected.
func (s *Server) follow(old, next *rules) {
	if next.greeting() != s.greeting {
		s.outdate()
		return
	}
	connections, err := s.NATS.Connz(&server.ConnzOptions{Username: true, Limit: s.NATS.NumClients() + server.DefaultConnListSize})
	if err != nil {
		s.outdate() // a restart disconnects all
		return
	}
	for _, conn := range connections.Conns {
		if old.revokes(&next.logins, conn.AuthorizedUser) {
			_ = s.NATS.DisconnectClientByID(conn.Cid) // the client may have gone
		}
	}
}

// ownKeys holds the logins of the adapter. They are created for each start and never leave the process.
type ownKeys struct {
	publisher nkeys.KeyPair // may do everything
	service   nkeys.KeyPair // has the permissions of a client
	system    nkeys.KeyPair // belongs to the system account
}

func newOwnKeys() (k ownKeys, err error) {
	for _, pair := range []*nkeys.KeyPair{&k.publisher, &k.service, &k.system} {
		if *pair, err = nkeys.CreateUser(); err != nil {
			return k, fmt.Errorf("embedded server: key: %w", err)
		}
	}
	return k, nil
}

// ConnectAsPublisher opens a connection that may publish changes, write to buckets and alter streams.
func (s *Server) ConnectAsPublisher(options ...nats.Option) (*nats.Conn, error) {
	return s.connect(s.keys.publisher, append(slices.Clip(options), nats.CustomInboxPrefix(publisherInbox)))
}

// ConnectAsService opens a connection with the permissions of a client. The adapter answers requests on it, so that a
// request cannot have its reply published among the changes.
func (s *Server) ConnectAsService(options ...nats.Option) (*nats.Conn, error) {
	return s.connect(s.keys.service, options)
}

// ConnectAsSystem opens a connection to the system account, which may change the servers of a NATS cluster.
func (s *Server) ConnectAsSystem() (*nats.Conn, error) { return s.connect(s.keys.system, nil) }

func (s *Server) connect(key nkeys.KeyPair, options []nats.Option) (*nats.Conn, error) {
	login := []nats.Option{nats.InProcessServer(s.NATS), nats.Nkey(publicKey(key), key.Sign)}
	return nats.Connect("", slices.Concat(options, login)...)
}

func publicKey(pair nkeys.KeyPair) string {
	public, err := pair.PublicKey()
	if err != nil {
		panic(fmt.Sprintf("nats: a key that was just made has no public half: %v", err))
	}
	return public
}

// placeholder returns the only user that nats-server knows. No password fits its hash, and it may do nothing.
func placeholder() *server.User {
	all := []string{">"}
	return &server.User{Username: "placeholder", Password: "$2a$10$", Permissions: deny(nil, forbidden{publish: all, subscribe: all})}
}

// applyAccess makes nats-server demand a login, and ask s about each TLS handshake. Start adds the authenticator.
func (s *Server) applyAccess(o *server.Options, handshake func(*tls.ClientHelloInfo, *tls.Config)) {
	o.Users, o.AlwaysEnableNonce = []*server.User{placeholder()}, true
	if s.greeting.anonymous { // nats-server then announces that clients need no login, and lets them omit CONNECT
		o.NoAuthUser = o.Users[0].Username
	}
	if s.greeting.tls {
		o.TLS, o.TLSVerify = true, s.greeting.certificates
		o.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if source := s.access.current().tls; source != nil {
				config := source()
				if handshake != nil {
					handshake(hello, config)
				}
				return config, nil
			}
			return nil, nil // the handshake fails for lack of a certificate
		}}
		if s.greeting.certificates {
			o.TLSConfig.ClientAuth = tls.RequireAndVerifyClientCert // nats-server announces what it finds here
		}
	}
	o.DisableShortFirstPing = true // it would come during a login that waits for a slow hash, and nats.go would give up
	o.TLSTimeout, o.AuthTimeout = loginTimeout.Seconds(), loginTimeout.Seconds()
}
