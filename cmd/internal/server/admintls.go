package server

import (
	"crypto/tls"
	"net"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/sdk/shared/linger"
)

// tlsListener marks the admin port as one that speaks TLS.
type tlsListener struct{ net.Listener }

// secureAdmin puts TLS in front of the admin port if tls.admin asks for it.
func (l *listeners) secureAdmin(c config.TLS, known *credentials.Store) {
	if clientAuth := c.AdminClientAuth(); l.admin != nil && clientAuth != "" {
		l.admin = tlsListener{tls.NewListener(linger.Listener(l.admin), known.ClientTLS(clientAuth))}
	}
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
