package bucket

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// setEnvironment replaces the AWS settings of the machine with an endpoint and static credentials.
func setEnvironment(t *testing.T, more ...string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for _, variable := range append([]string{"AWS_ENDPOINT_URL=http://127.0.0.1:9", "AWS_REGION=here", "AWS_ACCESS_KEY_ID=id",
		"AWS_SECRET_ACCESS_KEY=hush", "AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull,
		"AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull}, more...) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

// A store serves HTTP over pipes, so that a test can run on virtual time.
type store struct {
	conns    chan net.Conn
	closed   chan struct{}
	mu       sync.Mutex // guards requests
	requests []string
}

func (s *store) Addr() net.Addr { return &net.UnixAddr{} }
func (s *store) Close() error   { close(s.closed); return nil }

func (s *store) Accept() (net.Conn, error) {
	select {
	case conn := <-s.conns:
		return conn, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *store) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case s.conns <- server:
		return client, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *store) wantRequests(t *testing.T, want string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.requests, " "); got != want {
		t.Errorf("the store received %q, want %q", got, want)
	}
}

func serve(t *testing.T, handler http.HandlerFunc, variables ...string) (*Bucket, *store) {
	setEnvironment(t, variables...)
	s := &store{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		s.requests = append(s.requests, r.Method+r.URL.Query().Get("partNumber"))
		s.mu.Unlock()
		w.Header().Set("ETag", `"tag"`)
		w.Header().Set("Last-Modified", http.TimeFormat)
		handler(w, r)
	})}
	go func() { _ = server.Serve(s) }() // The cleanup ends it.
	t.Cleanup(func() {
		_ = server.Close()
		synctest.Wait()
		time.Sleep(time.Minute) // The server lingers after an unread request.
	})
	b, err := open("s3://backups/site/", s.dial)
	if err != nil {
		t.Fatal(err)
	}
	return b, s
}

// accept confirms each step of an upload.
func accept(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	switch r.Method {
	case http.MethodPost:
		fmt.Fprint(w, "<Result><Bucket>backups</Bucket><UploadId>1</UploadId></Result>")
	case http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	}
}

func refuse(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>Not\nnow.</Message></Error>", code)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if got := fmt.Sprint(err); !strings.Contains(got, text) || strings.Contains(got, "\n") || strings.Contains(got, "hush") {
		t.Errorf("got %q, want one line with %q and without the secret", got, text)
	}
}
