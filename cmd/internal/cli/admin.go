package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk"
)

// MaxAdminReply limits the bytes that a command reads of a reply of the admin port.
const MaxAdminReply = 16 << 20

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

	Frontends []FrontendStatus
}

// FrontendStatus holds the state of a frontend that runs as a plugin process.
type FrontendStatus struct {
	Name, State, Warning string
	LastError            string `json:"last_error"`
	CrashLoop            bool   `json:"crash_loop"`
}

// Locate returns the address of the admin port. Unless the user set --admin, it asks the server at --server.
func (a *AdminClient) Locate(ctx context.Context) (string, error) {
	switch {
	case a.conn.settingsErr != nil:
		return "", a.conn.settingsErr
	case a.Explicit || a.Address != defaultAdmin:
		return a.Address, nil
	case a.located != "":
		return a.located, nil
	}
	quick, cancel := context.WithTimeout(ctx, explainTimeout/2)
	defer cancel()
	report, server, err := a.conn.ClusterReport(quick)
	if err != nil || report.Admin == "" {
		return a.tryDefault(ctx, err)
	}
	address := ReachableAddress(report.Admin, server)
	var status ServerStatus
	if err := GetJSON(ctx, address, "/status", &status); err != nil || status.Instance != report.Instance {
		return "", fmt.Errorf("the server at %s has its admin port at %s, which cannot be reached from here: name another way to it with --admin HOST:PORT",
			server, report.Admin)
	}
	a.located = address
	return address, nil
}

// tryDefault returns the default admin address if it belongs to the server at --server. Locate calls it when that server
// does not report its admin port, because it does not answer or runs Grove 0.1.0.
func (a *AdminClient) tryDefault(ctx context.Context, cause error) (string, error) {
	var status ServerStatus
	if a.conn.Servers == DefaultServers || GetJSON(ctx, defaultAdmin, "/status", &status) == nil && a.isSameServer(&status) {
		return defaultAdmin, nil
	}
	if cause == nil || errors.Is(cause, errNoReport) {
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

// Denials returns the latest writes that the server's validators refused, the newest last.
func (a *AdminClient) Denials(ctx context.Context) ([]sdk.Denial, error) {
	address, err := a.Locate(ctx)
	if err != nil {
		return nil, err
	}
	denials := []sdk.Denial{}
	err = GetJSON(ctx, address, "/validators/denials", &denials)
	return denials, err
}

// ClusterDenials returns the latest writes that the validators of all members refused. It has the reasons that the login of
// --auth may see. A server of release 0.2.0 or before lists only its own.
func (a *AdminClient) ClusterDenials(ctx context.Context) (all sdk.ClusterDenials, err error) {
	address, err := a.Locate(ctx)
	if err != nil {
		return all, err
	}
	url := "http://" + address + "/validators/denials/cluster"
	resp, err := a.GetWithLogin(ctx, url)
	if err != nil {
		return all, err
	}
	if resp.StatusCode == http.StatusNotFound {
		resp.Body.Close()
		all.Denials, err = a.Denials(ctx)
		return all, err
	}
	err = decodePage(url, resp, &all)
	return all, err
}

// GetWithLogin sends a GET request with the login of --auth. The caller closes the body of the response.
func (a *AdminClient) GetWithLogin(ctx context.Context, url string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	secret, err := ReadSecret("--auth", a.conn.auth)
	if err != nil {
		return nil, err
	}
	if user, password, ok := strings.Cut(string(secret), ":"); ok {
		req.SetBasicAuth(user, password)
	}
	return http.DefaultClient.Do(req)
}

// Get sends a GET request without a login. The caller closes the body of the response.
func Get(ctx context.Context, url string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	return http.DefaultClient.Do(req)
}

// GetJSON decodes a page of the admin port at address into v.
func GetJSON(ctx context.Context, address, path string, v any) error {
	url := "http://" + address + path
	resp, err := Get(ctx, url)
	if err != nil {
		return err
	}
	return decodePage(url, resp, v)
}

// decodePage decodes a response into v, and closes its body.
func decodePage(url string, resp *http.Response, v any) error {
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, MaxAdminReply)).Decode(v); err != nil {
		return fmt.Errorf("%s: %w", url, err)
	}
	return nil
}

// ReachableAddress returns the address at which this machine reaches a listener of server. If the listener is bound to all
// interfaces, that address has the host of server.
func ReachableAddress(listener, server string) string {
	if !parse.IsWildcard(listener) {
		return listener
	}
	host, _, _ := net.SplitHostPort(server)
	_, port, _ := net.SplitHostPort(listener)
	return net.JoinHostPort(host, port)
}
