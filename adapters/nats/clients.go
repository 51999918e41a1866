package nats

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// checkClientSettings checks the settings that say how clients reach the embedded server.
func (s Settings) checkClientSettings() error {
	switch {
	case s.URL != "" && s.Advertise != "":
		return errors.New("advertise: cannot be set together with url")
	case s.Advertise != "" && !isDialable(s.Advertise):
		return fmt.Errorf("advertise: %q is not an address HOST:PORT to which a client can connect", s.Advertise)
	case s.PingIntervalMillis != 0 && s.PingIntervalMillis < embedded.MinPingInterval.Milliseconds():
		return fmt.Errorf("ping_interval_ms: %d is less than the minimum, %d", s.PingIntervalMillis, embedded.MinPingInterval.Milliseconds())
	case s.PingMax < 0:
		return fmt.Errorf("ping_max: %d is negative", s.PingMax)
	case s.Domain != "" && (s.URL != "" || !s.JetStream):
		return errors.New("domain: needs the embedded server with jetstream")
	}
	return embedded.Domain(s.Domain).Check()
}

// isDialable reports whether an address names one host and one port.
func isDialable(address string) bool {
	host, digits, err := net.SplitHostPort(address)
	if err != nil || host == "" || strings.ContainsAny(host, " ,/@") || net.ParseIP(host).IsUnspecified() {
		return false
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	return err == nil && port != 0
}
