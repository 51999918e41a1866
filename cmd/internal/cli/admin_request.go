package cli

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// secureScheme starts the address of an admin port that speaks TLS. The address of a plain one is only HOST:PORT.
const secureScheme = "https://"

// Get requests a page of the admin port at address. It sends the login only to a port with TLS that asks for one. The caller
// closes the body of the response.
func (a *AdminClient) Get(ctx context.Context, address, path string) (*http.Response, error) {
	resp, err := a.get(ctx, address, path, "")
	if err != nil || resp.StatusCode != http.StatusUnauthorized || resp.TLS == nil {
		return resp, err
	}
	resp.Body.Close()
	resp, err = a.GetWithLogin(ctx, address, path)
	if err == nil && resp.StatusCode == http.StatusUnauthorized {
		resp.Body.Close()
		return nil, ErrLoginRefused
	}
	return resp, err
}

// reachTimeout is the usual limit of Reach. It allows for a direct attempt that fails, and a second attempt through a proxy.
const reachTimeout = 3 * time.Second

// ErrSilent is in the error of Reach.
var ErrSilent = errors.New("does not answer")

// Reach returns an error if the admin port at address is silent, as behind a firewall that drops packets. It takes a part
// of --timeout, so that the command can still report what it knows. It leaves other errors to the next request.
func (a *AdminClient) Reach(ctx context.Context, address string) error {
	limit := min(a.conn.Timeout/3, max(reachTimeout, a.conn.Timeout/10)).Round(time.Millisecond)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	resp, err := a.get(ctx, address, "/healthz", "")
	if err == nil {
		resp.Body.Close()
	} else if errors.Is(err, context.DeadlineExceeded) {
		silent := fmt.Errorf("its admin port at %s %w within %v", address, ErrSilent, limit)
		if proxied, ok := errors.AsType[*network.ProxyError](err); ok {
			proxied.Err = silent
			return proxied
		}
		return silent
	}
	return nil
}

// ErrLoginRefused means that a port has refused the client, and does not say whether the login is missing or wrong.
var ErrLoginRefused = errors.New("the login is missing or wrong: give the right one with --user or --token, or a certificate with --tls-cert")

// GetWithLogin requests a page with the login of --user, --token or else --auth. Without these flags it sends the login of
// --sasl, but only over TLS, because SASL never reveals a password. The caller closes the body of the response.
// If the server cannot check the login yet, the error has ErrStarting and the server's reason.
func (a *AdminClient) GetWithLogin(ctx context.Context, address, path string) (*http.Response, error) {
	authorization, err := a.authorization(strings.HasPrefix(address, secureScheme))
	if err != nil {
		return nil, err
	}
	resp, err := a.get(ctx, address, path, authorization)
	if err != nil || resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" {
		return resp, err
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1024)) // a part is good enough
	reason, _, _ := strings.Cut(string(text), "\n")
	return nil, network.NameAdminProxy(resp, fmt.Errorf("%w: %s", ErrStarting, reason))
}

// authorization returns the value of the header Authorization, or "" without a login.
func (a *AdminClient) authorization(secure bool) (string, error) {
	return Endpoint{Login: func() (string, string, error) { return a.conn.passwordLogin(PortAdmin, secure) }}.Authorization()
}

// Authorization returns the value of HTTP's header Authorization, or "" without a login.
func (e Endpoint) Authorization() (string, error) {
	switch user, secret, err := e.Login(); {
	case err != nil || user+secret == "":
		return "", err
	case user == "":
		return "Bearer " + secret, nil
	default:
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+secret)), nil
	}
}

// GetJSON decodes a page of the admin port at address into v.
func (a *AdminClient) GetJSON(ctx context.Context, address, path string, v any) error {
	resp, err := a.Get(ctx, address, path)
	if err != nil {
		return err
	}
	return decodePage(resp, v)
}

func (a *AdminClient) get(ctx context.Context, address, path, authorization string) (*http.Response, error) {
	client, url := network.AdminClient(ctx), "http://"+address+path
	if strings.HasPrefix(address, secureScheme) {
		current, err := a.conn.tlsSource()
		if err != nil {
			return nil, err
		}
		port := []string{strings.TrimPrefix(address, secureScheme)}
		current = a.conn.forLogin(a.conn.acceptMembers(current, port), port)
		client, url = network.HTTPClient(ctx, current()), address+path
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, AdviseTLS(err)
	}
	if resp.StatusCode == http.StatusBadRequest && resp.TLS == nil && resp.Proto == "HTTP/1.0" { // Go's reply at a TLS port
		resp.Body.Close()
		return nil, fmt.Errorf("the admin port speaks TLS: use --admin %s%s", secureScheme, address)
	}
	return resp, nil
}

// IsTLSRefusal reports whether a port was reached, and one side has refused the other's certificate.
func IsTLSRefusal(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || err != nil && strings.Contains(err.Error(), "remote error: tls:")
}

// StatusError returns the error for a response of the admin port with an unexpected status. A proxy may have sent it.
func StatusError(resp *http.Response) error {
	return network.NameAdminProxy(resp, fmt.Errorf("%s: %s", resp.Request.URL, resp.Status))
}

// decodePage decodes a response into v, and closes its body.
func decodePage(resp *http.Response, v any) error {
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return StatusError(resp)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, MaxAdminReply)).Decode(v); err != nil {
		return network.NameAdminProxy(resp, fmt.Errorf("%s: %w", resp.Request.URL, err))
	}
	return nil
}

// ReachableAddress returns the address at which this machine reaches the admin port of server. If that port is bound to all
// interfaces, the address has the host of server. Without a listener, the address is "".
func ReachableAddress(listener, server string) string {
	bound := strings.TrimPrefix(listener, secureScheme)
	if bound == "" || !parse.IsWildcard(bound) {
		return listener
	}
	host, _, _ := net.SplitHostPort(server)
	_, port, _ := net.SplitHostPort(bound)
	return strings.TrimSuffix(listener, bound) + net.JoinHostPort(host, port)
}
