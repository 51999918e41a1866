package cli

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"testing"
)

// droppedConn is a connection that the server has accepted and closed.
type droppedConn struct {
	net.Conn

	onClose func()
}

func (droppedConn) Read([]byte) (int, error)    { return 0, io.EOF }
func (droppedConn) Write(p []byte) (int, error) { return len(p), nil }

func (c droppedConn) Close() error {
	c.onClose()
	return nil
}

// The server stops after it has accepted a connection, and before the client sends its request.
func TestPollingContinuesAfterANewConnectionCloses(t *testing.T) {
	open, onClose := context.WithCancel(t.Context())
	defer onClose()
	httpClient := http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return droppedConn{onClose: onClose}, nil
	}}}
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { <-open.Done() }})
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://grove.invalid/", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := httpClient.Do(request)
	if err == nil {
		t.Fatal("a closed connection has answered", response.Body.Close())
	}
	polling := Polling{Stderr: io.Discard, started: true}
	if err := polling.Check(err); err != nil {
		t.Errorf("the command ends: %v", err)
	}
}
