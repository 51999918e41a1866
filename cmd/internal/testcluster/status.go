package testcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Status is a part of the page /status.
type Status struct {
	Role    string
	Serving bool
	Term    uint64
	Members []Member
}

// Member is an entry of the member list in /status.
type Member struct {
	ID       string
	Observer bool
}

// Leads reports whether the server leads and serves.
func (s Status) Leads() bool { return s.Role == "leader" && s.Serving }

// Page returns a page of the admin port, and an error unless its status is 200.
func (s *Server) Page(path string, timeout time.Duration) ([]byte, error) {
	scheme, transport := "http://", &http.Transport{DisableKeepAlives: true}
	if s.AdminTLS != nil {
		scheme, transport.TLSClientConfig = "https://", s.AdminTLS()
	}
	answer, err := (&http.Client{Timeout: timeout, Transport: transport}).Get(scheme + s.Admin + path)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of %s: %s", path, s.ID, answer.Status)
	}
	return body, err
}

// Status returns the status of the server, or the zero value if it does not answer within a second.
func (s *Server) Status() (status Status) {
	body, _ := s.Page("/status", time.Second)
	_ = json.Unmarshal(body, &status)
	return status
}

// AwaitServing waits until the server serves clients. It fails at once if the process has exited.
func (s *Server) AwaitServing(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for !s.Status().Serving {
		if !s.Running() {
			return fmt.Errorf("%s has exited: see %s", s.ID, s.LogFile())
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("%s does not serve clients: see %s", s.ID, s.LogFile())
		}
	}
	return nil
}
