// Package httplog passes the messages of an http.Server to a server's log.
package httplog

import (
	"log"
	"log/slog"
	"strings"
)

// New returns the ErrorLog for an http.Server. It logs the panic of a handler as an error. Any client can cause the other
// messages, such as that of a failed handshake, so they have the level debug.
func New(to *slog.Logger) *log.Logger { return log.New(writer{to}, "", 0) }

type writer struct{ to *slog.Logger }

// Write implements io.Writer. It gets one message in each call.
func (w writer) Write(p []byte) (int, error) {
	message := strings.TrimSuffix(string(p), "\n")
	if strings.HasPrefix(message, "http: panic serving") || strings.HasPrefix(message, "http2: panic serving") {
		w.to.Error("an HTTP request has crashed", "panic", message)
	} else {
		w.to.Debug(message)
	}
	return len(p), nil
}
