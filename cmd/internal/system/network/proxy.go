package network

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"golang.org/x/net/http/httpproxy"
)

// AdminClient returns a client for an admin port without TLS, which follows HTTP_PROXY and NO_PROXY.
func AdminClient(ctx context.Context) *http.Client {
	if _, ok := ctx.Value(key{}).(Network); ok {
		return HTTPClient(ctx, nil)
	}
	return &http.Client{Transport: NamingProxy(&http.Transport{Proxy: proxyUnlessLogin, DisableKeepAlives: true})}
}

// DownloadClient returns a client for the internet, which uses the proxy that the environment names.
func DownloadClient(ctx context.Context) *http.Client {
	if _, ok := ctx.Value(key{}).(Network); ok {
		return HTTPClient(ctx, nil)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.Proxy = Proxy
	return &http.Client{Transport: NamingProxy(transport)}
}

// Proxy works like http.ProxyFromEnvironment, which reads the variables only once in a process.
func Proxy(r *http.Request) (*url.URL, error) { return httpproxy.FromEnvironment().ProxyFunc()(r.URL) }

// proxyUnlessLogin keeps a request with a login from the proxy, which could read it.
func proxyUnlessLogin(r *http.Request) (*url.URL, error) {
	if r.Header.Get("Authorization") != "" {
		return nil, nil
	}
	return Proxy(r)
}

// ProxyError is the error of a request that went to a proxy. The proxy or the server may have caused it.
type ProxyError struct {
	Err error

	proxy    string // without its login
	variable string
}

// Error implements error.
func (e *ProxyError) Error() string {
	return fmt.Sprintf("%v (through the proxy %s of %s; NO_PROXY lists the hosts that need no proxy)", e.Err, e.proxy, e.variable)
}

// Unwrap returns the cause.
func (e *ProxyError) Unwrap() error { return e.Err }

// NameProxy returns err in a ProxyError if the environment names a proxy for an address, and otherwise err itself.
func NameProxy(address *url.URL, err error) error {
	return nameProxy(Proxy, &http.Request{URL: address}, err)
}

// NameAdminProxy is NameProxy for the response to a request of AdminClient or HTTPClient.
func NameAdminProxy(response *http.Response, err error) error {
	if response.TLS != nil {
		return err
	}
	return nameProxy(proxyUnlessLogin, response.Request, err)
}

func nameProxy(choose func(*http.Request) (*url.URL, error), r *http.Request, err error) error {
	proxy, _ := choose(r) // the transport reports an error
	if proxy == nil || err == nil {
		return err
	}
	variable := "HTTP_PROXY"
	if r.URL.Scheme == "https" {
		variable = "HTTPS_PROXY"
	}
	return &ProxyError{Err: err, proxy: proxy.Scheme + "://" + proxy.Host, variable: variable}
}

// NamingProxy returns a RoundTripper whose errors name the proxy of transport. A proxy refuses a request without TLS with an
// ordinary response, so the caller passes its error about a response to NameProxy.
func NamingProxy(transport *http.Transport) http.RoundTripper { return namingProxy{transport} }

type namingProxy struct{ *http.Transport }

// RoundTrip implements http.RoundTripper.
func (t namingProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.Transport.RoundTrip(r)
	return response, nameProxy(t.Proxy, r, err)
}
