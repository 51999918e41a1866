package server

import (
	"crypto/tls"
	"log/slog"
	"net"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// tlsListener marks the admin port as one that speaks TLS.
type tlsListener struct{ net.Listener }

// secureAdmin puts TLS in front of the admin port if tls.admin asks for it.
func (l *listeners) secureAdmin(c config.TLS, log *slog.Logger) error {
	switch {
	case l.admin != nil && c.Admin == "on":
		c.ClientAuth = "none"
	case l.admin != nil && c.Admin == "need":
		c.ClientAuth = "need"
	default:
		return nil
	}
	conf, err := clientTLS(c, log)
	if err == nil {
		l.admin = tlsListener{tls.NewListener(l.admin, conf)}
	}
	return err
}

// adminAddress returns the address of the admin port in the form of the flag --admin: with https:// if it speaks TLS.
func (l *listeners) adminAddress() string {
	if l.adminHasTLS() {
		return "https://" + addressOf(l.admin)
	}
	return addressOf(l.admin)
}

func (l *listeners) adminHasTLS() bool {
	_, ok := l.admin.(tlsListener)
	return ok
}
