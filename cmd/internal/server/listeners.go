package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/server/admission"
	"github.com/grove-coordination/grove/cmd/internal/system/loopback"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// listeners holds the open ports of a server. Each of them but peer is nil if its port is switched off.
type listeners struct {
	zookeeper, zookeeperTLS net.Listener
	http, httpTLS           net.Listener
	admin                   net.Listener
	peer                    net.Listener

	admission *admission.Controller // of the ports for clients, and of etcd's
}

// listen opens all ports, or none. The only exception is the default HTTP port: if it is in use, the server
// starts without it, because the user did not ask for that port.
func listen(ctx context.Context, addresses config.Listen, dataDir string, log *slog.Logger) (*listeners, error) {
	l := new(listeners)
	for _, port := range []struct {
		key, address string
		into         *net.Listener
	}{
		{"listen.zookeeper", addresses.ZooKeeper, &l.zookeeper},
		{"listen.admin", addresses.Admin, &l.admin},
		{"listen.peer", addresses.Peer, &l.peer},
		{"listen.zookeeper_tls", addresses.ZooKeeperTLS, &l.zookeeperTLS},
		{"listen.http_tls", addresses.HTTPTLS, &l.httpTLS},
		{"listen.http", addresses.PlainHTTP(), &l.http},
	} {
		if port.address == "" {
			continue
		}
		listener, err := listenAt(ctx, port.address, dataDir, log)
		switch {
		case err == nil:
			*port.into = loopback.Both(port.address, listener, log)
		case port.address == config.DefaultHTTP && errors.Is(err, syscall.EADDRINUSE):
			log.Warn("the console and the HTTP API are off, because their port is in use: set listen.http to another address, or to off",
				"address", config.DefaultHTTP)
		default:
			l.close()
			return nil, listenError(port.key, port.address, err)
		}
	}
	return l, nil
}

// lookupPatience is how long a port waits for DNS if the data folder has the last address of its host name.
const lookupPatience = time.Second

// listenAt opens a port. If the address has the host name of a member and DNS fails, it uses the last address of that name.
func listenAt(ctx context.Context, address, dataDir string, log *slog.Logger) (net.Listener, error) {
	host, port, _ := net.SplitHostPort(address) // network.Listen reports a wrong address
	last := peer.LastAddresses(dataDir, host)
	if len(last) == 0 {
		return network.Listen(ctx, address)
	}
	brief, cancel := context.WithTimeout(ctx, lookupPatience)
	defer cancel()
	listener, cause := network.Listen(brief, address)
	if _, unresolved := errors.AsType[*net.DNSError](cause); !unresolved {
		return listener, cause
	}
	listener, err := network.Listen(ctx, net.JoinHostPort(last[0].String(), port))
	if err != nil { // the machine may have another address now, which only DNS knows
		return network.Listen(ctx, address)
	}
	log.Warn("a host name does not resolve, so the server listens on its last address", "address", listener.Addr(), "error", cause)
	return listener, nil
}

// peerCheckInterval is the time between two looks at the members' addresses while the peer port is on loopback.
const peerCheckInterval = 5 * time.Second

// warnOfLoopback waits until a member is on another machine, and then logs that it cannot reach a peer port on loopback.
// members returns the addresses of the members.
func warnOfLoopback(ctx context.Context, port net.Addr, members func() []string, log *slog.Logger) {
	isElsewhere := func(address string) bool {
		host, _, _ := net.SplitHostPort(address)
		if !parse.BeyondLoopback(address) {
			return false
		}
		found, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // the next look tries again
		return len(found) > 0 && !slices.ContainsFunc(found, func(ip net.IP) bool { return ip.IsLoopback() || ip.IsUnspecified() })
	}
	for !parse.BeyondLoopback(port.String()) && ctx.Err() == nil {
		all := members()
		if i := slices.IndexFunc(all, isElsewhere); i >= 0 {
			log.Warn("the peer port is on loopback, where members on other machines cannot reach it: set the host of listen.peer to 0.0.0.0, "+
				"because /etc/hosts may give this machine's name a loopback address", "address", port, "member", all[i])
			return
		}
		sleep.For(ctx, peerCheckInterval)
	}
}

// memberAddresses returns the addresses of the members that a server knows or waits for. node may be nil.
func memberAddresses(ctx context.Context, cfg *config.Config, node *core.Node) []string {
	var status sdk.Status
	if node != nil {
		status, _ = node.Status(ctx) // the core returns its own status without an error
	}
	var all []string
	for _, m := range status.Members {
		all = append(all, m.Addr)
	}
	if status.Serving && len(all) > 0 { // the settings may be out of date
		return all
	}
	for _, m := range cfg.Members {
		all = append(all, m.Addr)
	}
	return append(all, cfg.Cluster.Join...)
}

// listenError names the key whose port could not be opened.
func listenError(key, address string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%s: %s is in use; is another server running? Choose another address; grove serve takes it with --%s", key, address, key)
	}
	return fmt.Errorf("%s: %w", key, err)
}

// close closes all ports. It ignores errors, because the part that serves a port has usually closed it already.
func (l *listeners) close() {
	for _, listener := range []net.Listener{l.zookeeper, l.admin, l.peer, l.zookeeperTLS, l.http, l.httpTLS} {
		if listener != nil {
			_ = listener.Close()
		}
	}
}

// clientAddress returns the address for ZooKeeper clients: the plain port, or the TLS port if there is no other.
func (l *listeners) clientAddress() string {
	return cmp.Or(addressOf(l.zookeeper), addressOf(l.zookeeperTLS))
}

// addressOf returns the address of a listener, or "" if it is nil.
func addressOf(l net.Listener) string {
	if l == nil {
		return ""
	}
	return l.Addr().String()
}
