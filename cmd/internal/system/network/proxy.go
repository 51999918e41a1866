package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// directTimeout limits the attempt to connect directly, if a proxy can be tried afterwards.
const directTimeout = 2 * time.Second

// AdminClient returns a client for an admin port without TLS. It connects directly, because HTTP_PROXY is mostly meant for
// the internet. Only if that fails does it ask the proxy, which may be the only way to the port.
func AdminClient(ctx context.Context) *http.Client {
	if _, ok := ctx.Value(key{}).(Network); ok {
		return HTTPClient(ctx, nil)
	}
	return &http.Client{Transport: proxyFallback(http.ProxyFromEnvironment)}
}

// proxyFallback is the transport of AdminClient, for requests without a body. It returns the proxy for a request, or nil.
type proxyFallback func(*http.Request) (*url.URL, error)

// RoundTrip implements http.RoundTripper.
func (find proxyFallback) RoundTrip(request *http.Request) (*http.Response, error) {
	direct := &http.Transport{DisableKeepAlives: true}
	proxy, err := find(request)
	if err != nil || proxy == nil {
		return direct.RoundTrip(request)
	}
	direct.DialContext = (&net.Dialer{Timeout: directTimeout}).DialContext
	response, directErr := direct.RoundTrip(request)
	if failed, ok := errors.AsType[*net.OpError](directErr); !ok || failed.Op != "dial" {
		return response, directErr
	}
	response, err = (&http.Transport{DisableKeepAlives: true, Proxy: http.ProxyURL(proxy)}).RoundTrip(request)
	if err == nil && isErrorPage(response) {
		_ = response.Body.Close() // the status is the cause
		err = errors.New(response.Status)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; through the proxy of HTTP_PROXY: %v", directErr, err)
	}
	return response, nil
}

// isErrorPage reports whether a failure is the proxy's. The admin port words its own as plain text or JSON.
func isErrorPage(response *http.Response) bool {
	kind := response.Header.Get("Content-Type")
	return response.StatusCode >= http.StatusBadRequest && !strings.HasPrefix(kind, "text/plain") && !strings.HasPrefix(kind, "application/json")
}
