package plugins

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"github.com/grove-coordination/grove/sdk"
)

// Status implements sdk.Host. It tells the plugin its name.
func (l *limited) Status(ctx context.Context) (sdk.Status, error) {
	status, err := l.Host.Status(ctx)
	status.Frontend = cmp.Or(l.name, status.Frontend)
	return status, err
}

// clientIP returns the IP address in sdk.Login.Address, without a port or a zone.
func clientIP(address string) (string, error) {
	if address == "" {
		return "", nil
	}
	ip, err := netip.ParseAddr(address)
	if err != nil {
		withPort, err := netip.ParseAddrPort(address)
		if err != nil {
			return "", fmt.Errorf("%w: the client's address %.64q is not an IP address", sdk.CodeBadArguments, address)
		}
		ip = withPort.Addr()
	}
	return ip.Unmap().WithZone("").String(), nil
}
