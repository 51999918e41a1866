package soak

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// apiTime is how long a client of the HTTP API waits for an answer, before it tries another server.
const apiTime = time.Second

// api sends each request to the HTTP API of any server. Many goroutines may use it.
type api struct {
	nodes  []*node
	client *http.Client
}

func newAPI(nodes []*node) *api {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return nodes[0].dial(ctx, network, address)
	} // adds TLS
	return &api{nodes: nodes, client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16, DialContext: dial}}}
}

// apiError is the name of an error that a server has answered.
type apiError string

func (e apiError) Error() string { return string(e) }

const errNoLease apiError = "NoLease"

// object is the body of a request.
type object map[string]any

// call sends a request, and decodes the answer unless into is nil. It hangs up after apiTime.
func (a *api) call(ctx context.Context, method, address string, body object, into any) error {
	ctx, cancel := context.WithTimeout(ctx, apiTime)
	defer cancel()
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body) // texts and numbers always marshal
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+a.nodes[rand.IntN(len(a.nodes))].HTTP+"/v1"+address, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if text, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	if response.StatusCode >= http.StatusBadRequest {
		var problem struct{ Error apiError }
		_ = json.Unmarshal(text, &problem) // without a name it is an error too
		return problem.Error
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(text, into)
}

// lease is a lease of a client, and what the servers have promised of it.
type lease struct {
	api *api
	id  string
	ttl time.Duration

	mu       sync.Mutex // guards promised
	promised time.Time  // ttl after the last answered grant or renewal was sent
}

func (a *api) grant(ctx context.Context, ttl time.Duration) (*lease, error) {
	var granted struct{ Lease string }
	promised := time.Now().Add(ttl)
	err := a.call(ctx, http.MethodPost, "/lease", object{"ttl": ttl.Milliseconds()}, &granted)
	return &lease{api: a, id: granted.Lease, ttl: ttl, promised: promised}, err
}

// renew renews the lease once. One goroutine at a time calls it.
func (l *lease) renew(ctx context.Context) error {
	promised := time.Now().Add(l.ttl)
	err := l.api.call(ctx, http.MethodPut, "/lease?lease="+l.id, nil, nil)
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.promised = promised
	}
	return err
}

// keepAlive renews the lease until ctx ends or the lease has ended, and reports whether the lease has.
func (l *lease) keepAlive(ctx context.Context) (ended bool) {
	for sleep.For(ctx, l.ttl/5) {
		if errors.Is(l.renew(ctx), errNoLease) {
			return true
		}
	}
	return false
}

// until returns the time before which the lease must not end.
func (l *lease) until() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.promised
}
