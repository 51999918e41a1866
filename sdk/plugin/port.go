package plugin

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk/plugin/internal/linger"
)

// The host names inherited sockets in these environment variables. A port with TLS has a separate variable, so that a
// program without support for TLS cannot serve that port in plain text.
const (
	portVariable    = "GROVE_PLUGIN_LISTENER"
	tlsPortVariable = "GROVE_PLUGIN_TLS_LISTENER"
	signerVariable  = "GROVE_PLUGIN_SIGNER"
)

// offerPort lets cmd inherit the listening socket of command, if there is any. The caller calls release after the process
// has ended.
func offerPort(cmd *exec.Cmd, command Command) (release func(), err error) {
	if command.Socket == nil {
		return func() {}, nil
	}
	socket, err := command.Socket()
	if err != nil {
		return nil, err
	}
	if command.Certificate == nil {
		return func() {}, passSocket(cmd, portVariable, socket)
	}
	if err := passSocket(cmd, tlsPortVariable, socket); err != nil {
		return nil, err
	}
	ours, theirs, err := offerSocket(cmd, signerVariable)
	if err != nil {
		return nil, err
	}
	go serveSigner(ours, command.Certificate, cmp.Or(command.Log, slog.Default())) // release ends it
	return func() { _, _ = ours.Close(), theirs.Close() }, nil
}

// An inheritedPort is the listening socket that the host holds for this process.
type inheritedPort struct {
	listener net.Listener
	signer   *signerClient // nil without TLS
	err      error         // why the port cannot be used
	taken    atomic.Bool
}

// hostPort is nil if the host has passed no listening socket. Serve sets it before the frontend runs.
var hostPort *inheritedPort

// inheritPort returns the port that the environment names, or nil. Child processes do not inherit the port afterwards.
func inheritPort() *inheritedPort {
	secure := os.Getenv(tlsPortVariable)
	offer := cmp.Or(secure, os.Getenv(portVariable))
	if offer == "" {
		return nil
	}
	file, signer := inheritedFile(offer), inheritedSocket(os.Getenv(signerVariable))
	if file == nil || secure != "" && signer == nil {
		return &inheritedPort{err: errors.New("the member's socket is closed: a wrapper script must leave file descriptors 3 to 5 open")}
	}
	defer file.Close()
	port := new(inheritedPort)
	port.listener, port.err = net.FileListener(file)
	if secure != "" {
		port.signer = newSignerClient(signer)
	}
	return port
}

// take returns the listener to the first caller. protocols are for ALPN.
func (p *inheritedPort) take(protocols []string) (net.Listener, error) {
	switch {
	case p.err != nil:
		return nil, p.err
	case p.taken.Swap(true):
		return nil, fmt.Errorf("the frontend has already opened %s: use net.Listen for another port", p.listener.Addr())
	case p.signer == nil:
		return p.listener, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: protocols, GetCertificate: p.signer.certificate}
	return tls.NewListener(linger.Listener(p.listener), config), nil
}
