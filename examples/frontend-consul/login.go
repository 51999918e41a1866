package main

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// logIn checks the token or password of a request. The member decides what a client without either may do.
func (c *call) logIn() (err error) {
	user, secret, basic := c.r.BasicAuth()
	if token := cmp.Or(c.query.Get("token"), c.r.Header.Get("X-Consul-Token")); token != "" || !basic {
		user, secret = "", cmp.Or(token, strings.TrimPrefix(c.r.Header.Get("Authorization"), "Bearer "))
	}
	if user != "" || secret != "" {
		c.login.Identities, err = c.host.LogIn(c.ctx, sdk.Credentials{User: user, Secret: secret, Address: c.login.Address})
	}
	return err
}

// do runs an operation with the client's rights.
func (c *call) do(op sdk.Op) (sdk.Result, error) {
	return c.callers.get(c.host, c.login).Do(c.ctx, op)
}

// callers keeps one Grove session for each login and address. Locks do not depend on these sessions.
type callers struct {
	mu   sync.Mutex // guards open and its values
	open map[string]*sharedCaller
}

type sharedCaller struct {
	*sdk.ReopeningCaller
	used time.Time
}

func (s *callers) get(host sdk.Host, login sdk.Login) sdk.Doer {
	key := fmt.Sprintf("%q %s", login.Identities, login.Address)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[key] == nil {
		s.open[key] = &sharedCaller{ReopeningCaller: sdk.NewReopeningCaller(host, login)}
	}
	s.open[key].used = time.Now()
	return s.open[key]
}

func (s *callers) closeUnused(age time.Duration) {
	var closing sync.WaitGroup
	defer closing.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, caller := range s.open {
		if time.Since(caller.used) >= age {
			delete(s.open, key)
			closing.Go(caller.Close)
		}
	}
}
