package openid

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// maxAnswer is the size of the largest discovery document or set of keys.
const maxAnswer = 1 << 20

// endpoints holds the addresses in a discovery document.
type endpoints struct {
	Keys  string `json:"jwks_uri"`
	Auth  string `json:"authorization_endpoint"`
	Token string `json:"token_endpoint"`
}

// issuer fetches the keys of a provider over HTTP.
type issuer struct {
	settings  *config.Provider
	transport *http.Transport
}

func newIssuer(settings *config.Provider) (_ *issuer, err error) {
	secure := &tls.Config{MinVersion: tls.VersionTLS12}
	if settings.CAFile != "" {
		if secure.RootCAs, err = pemfile.Authorities(settings.CAFile); err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
	}
	i := &issuer{settings, &http.Transport{
		TLSClientConfig: secure, TLSHandshakeTimeout: fetchTimeout, DisableKeepAlives: true, Proxy: network.Proxy,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, fetchTimeout) // the transport does not end a dial with its request
			defer cancel()
			return network.Dial(ctx, address, nil)
		},
	}}
	_, err = i.bearer()
	return i, err
}

// bearer returns the token of token_file, or "" without one. It reads the file each time, because Kubernetes replaces it.
func (i *issuer) bearer() (string, error) {
	if i.settings.TokenFile == "" {
		return "", nil
	}
	text, err := textfile.Read(i.settings.TokenFile)
	if err != nil {
		return "", fmt.Errorf("token_file: %w", err)
	}
	if text = textfile.Trim(text); text == "" {
		return "", fmt.Errorf("token_file: %s is empty", i.settings.TokenFile)
	}
	return text, nil
}

// RoundTrip implements http.RoundTripper. It adds the bearer token, and bounds the answer. Every status but 200 is an
// error, so no redirect is followed.
func (i *issuer) RoundTrip(request *http.Request) (*http.Response, error) {
	token, err := i.bearer()
	if err != nil {
		return nil, err
	}
	if token != "" {
		request = request.Clone(request.Context())
		request.Header.Set("Authorization", "Bearer "+token)
	}
	transport := i.transport.Clone() // it keeps no connections
	if i.settings.CAFile != "" {     // the file may be renewed
		if transport.TLSClientConfig.RootCAs, err = pemfile.Authorities(i.settings.CAFile); err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
	}
	response, err := network.NamingProxy(transport).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		_ = response.Body.Close() // the status is the cause
		return nil, fmt.Errorf("the answer has status %d", response.StatusCode)
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxAnswer)
	return response, nil
}

// fetch reads the discovery document, and the keys that it names.
func (i *issuer) fetch(ctx context.Context) (_ *keySet, at endpoints, _ error) {
	client := &http.Client{Transport: i}
	discovered, err := oidc.NewProvider(oidc.ClientContext(ctx, client), i.settings.Issuer)
	if err != nil {
		return nil, at, err
	}
	if err := discovered.Claims(&at); err != nil {
		return nil, at, err
	}
	if err := i.settings.CheckURL(at.Keys); err != nil {
		return nil, at, fmt.Errorf("jwks_uri of the discovery document: %w", err)
	}
	if i.settings.CheckURL(at.Auth) != nil || i.settings.CheckURL(at.Token) != nil { // Kubernetes has neither
		at.Auth, at.Token = "", ""
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.Keys, nil)
	if err != nil {
		return nil, at, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, at, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, at, fmt.Errorf("read %s: %w", at.Keys, err)
	}
	keys, err := parseKeys(string(text))
	if err != nil {
		return nil, at, fmt.Errorf("%s %w", at.Keys, err)
	}
	return keys, at, nil
}
