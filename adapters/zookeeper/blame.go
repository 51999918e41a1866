package zookeeper

import (
	"crypto/tls"
	"errors"
	"strings"

	"github.com/grove-coordination/grove/sdk/wire"
)

// settingOf is the configuration key for which a connection or request was refused; "" if no key allows it.
func settingOf(why error) string {
	if frame, ok := errors.AsType[*wire.FrameError](why); ok {
		if frame.Length < 0 || frame.Limit == maxGreeting || frame.Limit == maxWatchesFrame {
			return ""
		}
		return "zookeeper.max_frame"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](why); ok {
		return "tls.client_ca"
	}
	switch {
	case errors.Is(why, errTooManyInAll):
		return "zookeeper.max_connections"
	case errors.Is(why, errTooManyEach):
		return "zookeeper.max_per_address"
	case errors.Is(why, errUserSessions):
		return "session.max_per_user"
	case errors.Is(why, errAuthRequired):
		return "zookeeper.require"
	case errors.Is(why, errNoKerberos):
		return "kerberos.keytab"
	case errors.Is(why, errSlow):
		return "zookeeper.write_timeout"
	case errors.Is(why, errHandshakeTLS) && strings.Contains(why.Error(), "client didn't provide a certificate"):
		return "tls.client_auth" // crypto/tls has no type for this error
	}
	return ""
}
