package cli

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

const (
	natsPort     = "4222"
	embeddedName = "grove"  // of an embedded NATS server that is in no NATS cluster
	maxGreeting  = 64 << 10 // bytes
)

// portSearch looks for the other ports of a server where they may be forwarded to.
type portSearch struct {
	conn   *Connection
	report *zookeeper.ClusterReport
	server string // the address from which the report came
}

// candidate is an address that may lead to a port of the server.
type candidate struct {
	address string
	beside  string // where a server that has this address for itself would have its port for ZooKeeper's clients
}

// isForwarded reports whether the command has dialed another port than the server listens on.
func (s portSearch) isForwarded() bool {
	return s.report.Listen != "" && portOf(s.server) != portOf(s.report.Listen)
}

func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// at returns the candidate at a host and a port.
func (s portSearch) at(scheme, host, port string) candidate {
	return candidate{scheme + net.JoinHostPort(host, port), net.JoinHostPort(host, cmp.Or(portOf(s.report.Listen), parse.PlainPort))}
}

// ofProfile returns the addresses that the profile has under a key, if --server is not one of the profile's servers.
func (s portSearch) ofProfile(key string) (all []candidate) {
	p := s.conn.profile
	for _, address := range splitList(p.Doubtful[key]) {
		if address != "" {
			all = append(all, candidate{address, s.conn.WithPorts(splitList(p.Values["server"])[0], parse.PlainPort, parse.SecurePort)})
		}
	}
	return all
}

// isTaken reports whether a server of another cluster answers beside a candidate, and may have that port. It sends no login.
func (s portSearch) isTaken(ctx context.Context, c candidate, port Port) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	secure, _ := s.conn.TLSConfig() // it has worked for the report
	other, err := FetchClusterReport(ctx, c.beside, secure)
	if err != nil || other.Instance == s.report.Instance {
		return false
	}
	same := func(a, b zookeeper.MemberReport) bool { return a.ID == b.ID && a.Peer == b.Peer }
	if other.Node != s.report.Node && slices.EqualFunc(other.Members, s.report.Members, same) {
		return false
	}
	if port == PortAdmin || other.Directory == nil || s.report.Directory == nil {
		return true
	}
	its, own := portOf(other.Directory.URLs[string(port)]), portOf(s.report.Directory.URLs[string(port)])
	return its != "" && (its == own || its == portOf(c.address))
}

// adminCandidates returns where the admin port may be, if it is not at the address that the server has named.
func (s portSearch) adminCandidates(named string) []candidate {
	host, _, _ := net.SplitHostPort(s.server)
	scheme := ""
	if strings.HasPrefix(named, secureScheme) {
		scheme = secureScheme
	}
	all := s.ofProfile("admin")
	bound, _, _ := net.SplitHostPort(strings.TrimPrefix(named, scheme))
	if IsLoopback(host) && !IsLoopback(bound) {
		all = append(all, s.at(scheme, host, portOf(named)))
	}
	return slices.DeleteFunc(all, func(c candidate) bool { return c.address == named })
}

// findNATS returns the URL of a NATS server that fits the report, or "". It begins with named, unless that is "".
func (s portSearch) findNATS(ctx context.Context, named string) string {
	listed, scheme := "", "nats://"
	if d := s.report.Directory; d != nil {
		listed = d.URLs[string(PortNATS)]
		if listed == "" && !d.ExternalNATS {
			return ""
		}
	}
	if named != "" && s.fitsNATS(ctx, named, listed) {
		return named
	}
	if !isPlain(listed) {
		scheme = "tls://"
	}
	all := s.ofProfile(PortNATS.Key())
	host, _, _ := net.SplitHostPort(s.server)
	if listed != "" && s.isForwarded() && (IsLoopback(host) || !isPlain(listed) || !s.conn.speaksTLS()) {
		all = append(all, s.at(scheme, host, s.advertisedPort(listed)), s.at(scheme, host, portOf(listed)))
	}
	for _, c := range slices.Compact(append(all, s.at(scheme, "127.0.0.1", natsPort))) {
		if s.fitsNATS(ctx, c.address, listed) && !s.isTaken(ctx, c, PortNATS) {
			return c.address
		}
	}
	return ""
}

// fitsNATS reports whether the NATS server at a URL greets as that of the cluster would. The server's own is at listed.
func (s portSearch) fitsNATS(ctx context.Context, address, listed string) bool {
	greeting, err := s.readGreeting(ctx, address)
	switch {
	case err != nil:
		return false
	case s.report.Directory != nil && s.report.Directory.ExternalNATS:
		return greeting.Name != embeddedName
	case listed != "" && (strconv.Itoa(greeting.Port) != s.advertisedPort(listed) || greeting.TLS == isPlain(listed)):
		return false
	}
	return greeting.Name == embeddedName ||
		slices.ContainsFunc(s.report.Members, func(m zookeeper.MemberReport) bool { return m.ID == greeting.Name })
}

// advertisedPort returns the port in the greeting of the NATS server that the report lists at a URL.
func (s portSearch) advertisedPort(listed string) string {
	return portOf(cmp.Or(s.report.Directory.AdvertisedNATS, listed))
}

// natsGreeting is what a NATS server says of itself before TLS and the login.
type natsGreeting struct {
	Name string `json:"server_name"`
	Port int    `json:"port"` // that it advertises, or else listens on
	TLS  bool   `json:"tls_required"`
}

// readGreeting connects to a URL or a host, and sends no login.
func (s portSearch) readGreeting(ctx context.Context, address string) (greeting natsGreeting, err error) {
	at, err := url.Parse(address)
	if err == nil && at.Host != "" {
		address = at.Host
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	address = parse.WithPorts(address, natsPort)
	conn, err := network.Dial(ctx, address, nil)
	if err != nil {
		return greeting, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // makes the read below return
	line, err := bufio.NewReader(io.LimitReader(conn, maxGreeting)).ReadString('\n')
	if err == nil {
		err = json.Unmarshal([]byte(strings.TrimPrefix(line, "INFO ")), &greeting)
	}
	secure, _ := s.conn.TLSConfig()    // it has worked for the report
	if greeting.TLS && secure != nil { // without a handshake, the server logs an error
		host, _, _ := net.SplitHostPort(address)
		secure = secure.Clone()
		secure.ServerName = cmp.Or(secure.ServerName, host)
		_ = tls.Client(conn, secure).HandshakeContext(ctx) // the real connection reports a failure
	}
	return greeting, err
}
