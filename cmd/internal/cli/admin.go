package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
)

// MaxAdminReply limits the bytes that a command reads of a reply of the admin port.
const MaxAdminReply = 16 << 20

// locateTimeout is the time that Locate allows for each address of --server.
const locateTimeout = time.Second

// AdminClient reads the admin port of the server that a [Connection] names.
type AdminClient struct {
	Address  string // value of --admin
	Explicit bool   // the user set --admin, by flag, variable or profile

	conn    *Connection
	located string // the address that the server reported; "" until Locate has checked it
}

// ServerStatus holds the fields of the admin port's page /status that commands use.
type ServerStatus struct {
	Node     string // ID of the server
	Instance string // identifies the server's process
	Serving  bool
	Why      string // why the server does not serve
	Warnings []string
	Members  []struct{ ID, Clients string }
}

// ErrAdminOff is in the error about a server that has no admin port.
var ErrAdminOff = errors.New("its admin port is off (listen.admin)")

// IsAdminOff reports whether a server has no admin port. A report without a directory may only omit the address.
func IsAdminOff(report *zookeeper.ClusterReport) bool {
	return report.Admin == "" && report.Directory != nil
}

// Locate returns the address of the admin port. Unless the user set --admin, it asks the server at --server.
func (a *AdminClient) Locate(ctx context.Context) (string, error) {
	switch {
	case a.conn.settingsErr != nil:
		return "", a.conn.settingsErr
	case a.Explicit || a.Address != defaultAdmin:
		return a.Named(ctx), nil
	case a.located != "":
		return a.located, nil
	}
	quick, cancel := context.WithTimeout(ctx, locateTimeout*time.Duration(len(splitList(a.conn.Servers))))
	defer cancel()
	report, server, err := a.conn.ClusterReport(quick)
	if err == nil && IsAdminOff(report) {
		return "", fmt.Errorf("the server at %s: %w", server, ErrAdminOff)
	}
	if err != nil || report.Admin == "" {
		return a.tryDefault(ctx, err)
	}
	address := ReachableAddress(report.Admin, server)
	a.located, err = a.findForwarded(ctx, portSearch{a.conn, report, server}, address)
	if a.located != "" || err != nil {
		return a.located, err
	}
	var status ServerStatus
	err = a.GetJSON(ctx, address, "/status", &status)
	if IsTLSRefusal(err) || errors.Is(err, ErrLoginRefused) {
		return "", fmt.Errorf("admin port: %w", err)
	}
	if errors.Is(err, ErrStarting) {
		return "", err
	}
	if err != nil || status.Instance != report.Instance {
		return "", &noAdminError{server, address, err}
	}
	a.located = address
	return address, nil
}

// LocateMember returns the admin port of a member in the report of a server. If that server was reached on this machine
// without TLS, LocateMember refuses other machines, so that the login does not go there.
func (a *AdminClient) LocateMember(ctx context.Context, report *zookeeper.ClusterReport, server string, m zookeeper.MemberReport) (string, error) {
	conn := *a.conn
	conn.Servers = server
	if m.ID != report.Node {
		conn.Servers = ReachableAddress(m.Clients, m.Peer)
		own, _, _ := net.SplitHostPort(server)
		if host, _, _ := net.SplitHostPort(conn.Servers); m.Problem != "" || host == "" || IsLoopback(own) && !IsLoopback(host) && !conn.speaksTLS() {
			return "", errors.New(cmp.Or(m.Problem, "it has no address for this machine in cluster.clients: ask it with --admin HOST:PORT"))
		}
		other, _, err := conn.ClusterReport(ctx)
		same := func(a, b zookeeper.MemberReport) bool { return a.ID == b.ID && a.Peer == b.Peer }
		if err != nil || other.Node != m.ID || !slices.EqualFunc(other.Members, report.Members, same) {
			return "", cmp.Or(err, fmt.Errorf("another server answers at %s", conn.Servers))
		}
	}
	return (&AdminClient{Address: defaultAdmin, conn: &conn}).Locate(ctx)
}

// findForwarded returns an address at which the server's own admin port answers, beginning with the one that it has named.
// It returns "" if there is no other address to try, or if none answers soon.
// The error has ErrStarting if a port that cannot check the login yet may be the right port.
func (a *AdminClient) findForwarded(ctx context.Context, search portSearch, named string) (address string, starting error) {
	others := search.adminCandidates(named)
	if len(others) == 0 {
		return "", nil
	}
	for _, c := range append([]candidate{{address: named}}, others...) {
		if c.address != named && search.isTaken(ctx, c, PortAdmin) {
			continue
		}
		var status ServerStatus
		quick, cancel := context.WithTimeout(ctx, 2*probeTimeout) // the port may ask for a login
		err := a.GetJSON(quick, c.address, "/status", &status)
		cancel()
		if errors.Is(err, ErrLoginRefused) {
			return "", fmt.Errorf("admin port: %w", err)
		}
		if err == nil && status.Instance == search.report.Instance {
			return c.address, nil
		}
		if starting == nil && errors.Is(err, ErrStarting) {
			starting = err
		}
	}
	return "", starting
}

// noAdminError means that the admin port which a server has named does not answer, or belongs to another process.
type noAdminError struct {
	server, admin string
	cause         error // or nil
}

// Error implements error.
func (e *noAdminError) Error() string {
	if _, proxied := errors.AsType[*network.ProxyError](e.cause); proxied {
		return fmt.Sprintf("the server at %s has its admin port at %s: %v", e.server, e.admin, e.cause)
	}
	return fmt.Sprintf("the server at %s has its admin port at %s, which cannot be reached from here: name another way to it with --admin HOST:PORT",
		e.server, e.admin)
}

// Unwrap returns the cause.
func (e *noAdminError) Unwrap() error { return e.cause }

// tryDefault returns the default admin address if it belongs to the server at --server. Locate calls it when that server
// does not report its admin port, because it does not answer or zookeeper.four_letter_words lacks conf.
func (a *AdminClient) tryDefault(ctx context.Context, cause error) (string, error) {
	var status ServerStatus
	usual := a.conn.Servers == DefaultServers
	if usual && !IsTLSRefusal(cause) || a.GetJSON(ctx, defaultAdmin, "/status", &status) == nil && (usual || a.isSameServer(&status)) {
		return defaultAdmin, nil
	}
	if cause == nil || errors.Is(cause, errNoReport) && !(a.conn.retry && IsDown(cause)) {
		cause = fmt.Errorf("the server at %s does not say where its admin port is", a.conn.Servers)
	}
	return "", fmt.Errorf("%w: name the admin port with --admin HOST:PORT", cause)
}

// isSameServer reports whether the server that sent status is one of those at --server. It assumes so if the user changed
// --admin, if the server lists such an address for its clients, or if it lists none and --server has its default.
func (a *AdminClient) isSameServer(status *ServerStatus) bool {
	if a.Address != defaultAdmin {
		return true
	}
	for _, m := range status.Members {
		if m.ID == status.Node && m.Clients != "" {
			return slices.Contains(strings.Split(strings.ReplaceAll(a.conn.Servers, "localhost", "127.0.0.1"), ","), m.Clients)
		}
	}
	return a.conn.Servers == DefaultServers
}

// GetJSONWithLogin is GetJSON for a page that depends on the user.
func (a *AdminClient) GetJSONWithLogin(ctx context.Context, address, path string, into any) error {
	resp, err := a.GetWithLogin(ctx, address, path)
	if err != nil {
		return err
	}
	return decodePage(resp, into)
}

// DenialCounts returns the counts of audit mode that the login may see.
func (a *AdminClient) DenialCounts(ctx context.Context) (all sdk.DenialCounts, err error) {
	err = a.Await(ctx, func(address string) error {
		return a.GetJSONWithLogin(ctx, address, "/validators/denials/counts", &all)
	})
	return all, err
}

// ClusterDenials returns the latest writes that the validators of all members refused. It has the reasons that the
// login may see.
func (a *AdminClient) ClusterDenials(ctx context.Context) (all sdk.ClusterDenials, err error) {
	err = a.Await(ctx, func(address string) error {
		return a.GetJSONWithLogin(ctx, address, "/validators/denials/cluster", &all)
	})
	return all, err
}
