package learner

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
)

// Ensemble connects with the servers of an ensemble. The zero value is good.
type Ensemble struct {
	// Silence is how long the leader may send nothing before the connection is given up, 15 s unless set. It sends a ping every
	// half tick.
	Silence time.Duration
	// TLS is for servers whose address begins with tls://.
	TLS *tls.Config
	// Login, when set, gives the user as whom this observer logs in by SASL DIGEST-MD5, or one without a name for none.
	Login func() (sasl.User, error)

	pace        *pace   // nil: the usual one
	fakeNetwork network // nil: that of this machine
}

// secure begins the address of a server whose quorum port speaks TLS.
const secure = "tls://"

const (
	defaultSilence = 15 * time.Second
	dialTime       = 2 * time.Second
	secureTime     = 10 * time.Second // for TLS to begin
	probeTime      = 5 * time.Second
)

func (e *Ensemble) silence() time.Duration {
	if e.Silence > 0 {
		return e.Silence
	}
	return defaultSilence
}

// Servers reads a list of addresses HOST:PORT, with commas between them.
func Servers(list string) (servers []string, err error) {
	for server := range strings.SplitSeq(list, ",") {
		server = strings.TrimSpace(server)
		host, port, err := net.SplitHostPort(strings.TrimPrefix(server, secure))
		if err != nil || host == "" || port == "" {
			return nil, fmt.Errorf("%q is not HOST:PORT: give the quorum ports of the ensemble, such as zk1:2888,zk2:2888,zk3:2888, or tls://zk1:2888 for TLS", server)
		}
		servers = append(servers, server)
	}
	return servers, nil
}

// dial connects to a quorum port, and logs in. Only that of the leader is open.
func (e *Ensemble) dial(ctx context.Context, server string, silence time.Duration) (*session, error) {
	address, secured := strings.CutPrefix(server, secure)
	socket, err := e.network().DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if secured {
		if socket, err = e.encrypt(ctx, socket, address); err != nil {
			return nil, err
		}
	}
	s := &session{wire: newWire(socket, silence), server: server}
	defer s.endWith(ctx)()
	if err := e.logIn(s); err != nil {
		socket.Close()
		return nil, err
	}
	return s, nil
}

// encrypt begins TLS. It closes the connection after an error.
func (e *Ensemble) encrypt(ctx context.Context, socket net.Conn, address string) (net.Conn, error) {
	if e.TLS == nil {
		socket.Close()
		return nil, errors.New("a quorum port with TLS needs tls.peer_certificate, tls.peer_key and tls.peer_ca")
	}
	config := e.TLS.Clone()
	config.MinVersion, config.ServerName = tls.VersionTLS12, hostOf(address)
	if verify := config.VerifyConnection; verify != nil {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			state.ServerName = config.ServerName // Go leaves out an IP address
			return verify(state)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, secureTime)
	defer cancel()
	encrypted := tls.Client(socket, config)
	if err := encrypted.HandshakeContext(ctx); err != nil {
		socket.Close()
		if wrong, ok := errors.AsType[x509.HostnameError](err); ok && len(wrong.Certificate.DNSNames)+len(wrong.Certificate.IPAddresses) == 0 {
			return nil, fmt.Errorf("TLS: the certificate has only the common name %q: to accept that as the host, start Grove with "+
				"tls.peer_common_name: true", wrong.Certificate.Subject.CommonName)
		}
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return encrypted, nil
}

func (e *Ensemble) logIn(s *session) error {
	if e.Login == nil {
		return nil
	}
	user, err := e.Login()
	if err != nil || user.Name == "" {
		return err
	}
	return s.authenticate(user)
}

// find connects to the leader, and introduces this observer.
func (e *Ensemble) find(ctx context.Context, servers []string) (*session, error) {
	var problems []error
	for _, server := range servers {
		leader, err := e.dial(ctx, server, e.silence())
		if err == nil {
			stop := leader.endWith(ctx)
			err = leader.introduce()
			if stop(); err == nil {
				return leader, nil
			}
			leader.socket.Close()
		}
		problems = append(problems, fmt.Errorf("%s: %w", server, err))
	}
	return nil, fmt.Errorf("no server of the ensemble leads it: %w", errors.Join(problems...))
}

// Leader finds the server that leads the ensemble; "" if none does, and so the ensemble accepts no writes. The error says
// why that cannot be ruled out.
func (e *Ensemble) Leader(ctx context.Context, servers []string) (leader string, err error) {
	leader, doubts := e.askAll(ctx, servers)
	if leader != "" {
		return leader, nil
	}
	return "", cmp.Or(doubts...)
}

// askAll asks all servers at once whether they lead. If none does, the errors say of each why that is not certain.
func (e *Ensemble) askAll(ctx context.Context, servers []string) (leader string, doubts []error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	leads := make([]bool, len(servers))
	doubts = make([]error, len(servers))
	var asking sync.WaitGroup
	for i, server := range servers {
		asking.Go(func() {
			var doubt error
			if leads[i], doubt = e.leads(ctx, server); leads[i] {
				cancel()
			} else if doubt != nil {
				doubts[i] = fmt.Errorf("%s may lead the ensemble: %w", server, doubt)
			}
		})
	}
	asking.Wait()
	if at := slices.Index(leads, true); at >= 0 {
		return servers[at], nil
	}
	return "", doubts
}

// leads reports whether a server leads the ensemble. The error says why that is not known.
func (e *Ensemble) leads(ctx context.Context, server string) (bool, error) {
	s, err := e.dial(ctx, server, probeTime)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer s.socket.Close()
	defer s.endWith(ctx)()
	err = s.introduce()
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return false, nil // a proxy has accepted the connection, and nobody is behind it
	}
	return err == nil, err
}
