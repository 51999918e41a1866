package httplog

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A client without TLS fails its handshake, and then a handler panics. The log has only the panic.
func TestOnlyAPanicIsAnError(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		var logged bytes.Buffer
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("planted") }))
		done := make(chan struct{}, 2)
		server.EnableHTTP2 = http2
		server.Config.ErrorLog = New(slog.New(slog.NewTextHandler(notifier{&logged, done}, nil)))
		server.StartTLS()
		if response, err := server.Client().Get("http://" + server.Listener.Addr().String()); err == nil {
			response.Body.Close()
		}
		if _, err := server.Client().Get(server.URL); err == nil {
			t.Error("the request has succeeded")
		}
		<-done
		server.Close()
		if text := logged.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "level=ERROR") || !strings.Contains(text, "planted") {
			t.Errorf("HTTP/2 %v: %s", http2, text)
		}
	}
}

// notifier reports each write, because an HTTP/2 server logs after it has reset the stream.
type notifier struct {
	*bytes.Buffer
	done chan<- struct{}
}

func (n notifier) Write(p []byte) (int, error) {
	defer func() { n.done <- struct{}{} }()
	return n.Buffer.Write(p)
}
