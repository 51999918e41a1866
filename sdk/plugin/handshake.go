package plugin

import (
	"bufio"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	goplugin "github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// handshake is what both ends must agree on before they talk. The cookie is no secret: it tells a person who starts
// a plugin by hand what it is.
var handshake = goplugin.HandshakeConfig{
	MagicCookieKey:   "GROVE_PLUGIN",
	MagicCookieValue: "frontend-7f1c9a52",
}

// version is that of package grove.frontend.v1. Host and plugin each tell which they know, and the newest of both is
// spoken; goPlugin is the version of the handshake's own form.
const (
	version  = 1
	goPlugin = 1
)

// versions are the services that this package can serve and call, by version.
func versions(d *definition) map[int]goplugin.PluginSet {
	return map[int]goplugin.PluginSet{version: {kind: d}}
}

// kind is the name of the one thing a plugin serves.
const kind = "frontend"

// definition tells go-plugin how to serve a Frontend (in the plugin) and how to call one (in the host).
type definition struct {
	goplugin.NetRPCUnsupportedPlugin
	server pluginpb.FrontendServer
}

var _ goplugin.GRPCPlugin = (*definition)(nil)

// GRPCServer implements goplugin.GRPCPlugin.
func (d *definition) GRPCServer(_ *goplugin.GRPCBroker, grpcServer *grpc.Server) error {
	pluginpb.RegisterFrontendServer(grpcServer, d.server)
	if s, ok := d.server.(*server); ok {
		pluginpb.RegisterMonitorServer(grpcServer, &monitorServer{frontend: s.frontend, life: s.stopped})
	}
	return nil
}

// GRPCClient implements goplugin.GRPCPlugin.
func (d *definition) GRPCClient(_ context.Context, _ *goplugin.GRPCBroker, conn *grpc.ClientConn) (any, error) {
	return pluginpb.NewFrontendClient(conn), nil
}

// maxOpening is where the line of the handshake is cut. With a certificate in it, that line is shorter.
const maxOpening = 8 << 10

// beginsHandshake finds the handshake, which may follow a line that lacks its end.
var beginsHandshake = regexp.MustCompile(strconv.Itoa(goPlugin) + `\|\d{1,9}\|(unix|tcp)\|`)

// mustServe is the remedy for a program that makes no handshake.
const mustServe = "a frontend must call plugin.Serve or grove_frontend.serve"

// noHandshake is the fault of a program that has written no handshake.
const noHandshake = "ended before the handshake: " + mustServe + ", and the server's log has what it printed"

// opening is the standard output of a process. The handshake goes to who reads it; the rest, before and after it,
// is noise, and goes to the log. It is read by one goroutine.
type opening struct {
	pipe  io.Closer
	in    *bufio.Reader
	noise *lineLog

	mu    sync.Mutex // guards early and line
	early string     // the start of the noise before the handshake
	line  string     // the handshake, once it was read
	left  []byte     // of it, not given out yet: used by the reader alone
	read  bool       // the handshake was: likewise
}

func newOpening(pipe io.ReadCloser, noise *lineLog) *opening {
	return &opening{pipe: pipe, in: bufio.NewReaderSize(pipe, maxOpening), noise: noise}
}

// Read implements io.Reader: the handshake, and its end when everything else was logged.
func (o *opening) Read(p []byte) (int, error) {
	if !o.read {
		o.first()
	}
	if len(o.left) > 0 {
		n := copy(p, o.left)
		o.left = o.left[n:]
		return n, nil
	}
	_, err := o.in.WriteTo(o.noise)
	o.noise.flush()
	if err == nil {
		err = io.EOF
	}
	return 0, err
}

func (o *opening) first() {
	line := strings.TrimRight(o.findHandshake(), "\r\n")
	o.noise.flush()
	o.read, o.left = true, []byte(line+"\n")
	o.mu.Lock()
	defer o.mu.Unlock()
	o.line = line
}

// findHandshake logs the output up to the handshake, and returns that line, or "" if the output ends first.
func (o *opening) findHandshake() string {
	for logged := ""; ; logged = logged[max(0, len(logged)-32):] { // the handshake may begin in an earlier read
		if _, err := o.in.Peek(1); err != nil {
			return "" // what is wrong with the pipe is seen when the rest is read
		}
		next, _ := o.in.Peek(o.in.Buffered())
		if at := beginsHandshake.FindStringIndex(logged + string(next)); at != nil {
			_, _ = io.CopyN(o.noise, o.in, int64(max(0, at[0]-len(logged))))
			rest, _ := o.in.ReadSlice('\n')
			return logged[min(at[0], len(logged)):] + string(rest)
		}
		logged += string(next)
		o.mu.Lock()
		o.early = cmp.Or(o.early, strings.TrimSpace(string(next)))
		o.mu.Unlock()
		_, _ = io.CopyN(o.noise, o.in, int64(len(next)))
	}
}

// suffix quotes what the process has printed in place of a handshake, as the end of an error.
func (o *opening) suffix() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.line != "" || o.early == "" {
		return ""
	}
	return fmt.Sprintf("; its standard output begins with %.80q", o.early)
}

// Close implements io.Closer.
func (o *opening) Close() error { return o.pipe.Close() }

// fault says what was wrong with the handshake, or nothing when it can be read: then something else was.
func (o *opening) fault() string {
	o.mu.Lock()
	line := o.line
	o.mu.Unlock()
	parts := strings.Split(line, "|")
	switch {
	case line == "":
		return noHandshake
	case len(parts) < 5:
		return fmt.Sprintf("wrote the incomplete handshake %.80q: %s", line, mustServe)
	case parts[1] != strconv.Itoa(version):
		return fmt.Sprintf("speaks version %.20q of the protocol, this server speaks %d", parts[1], version)
	case parts[4] != "grpc":
		return fmt.Sprintf("speaks %.20q, not grpc", parts[4])
	}
	return ""
}

// clientTLS makes a certificate for the connection to one process, and the setting of TLS that presents it. go-plugin adds
// the certificate that the process sends in the handshake. go-plugin's own AutoMTLS makes keys on the curve P-521, which
// BoringSSL refuses, and with it every program that uses grpcio from PyPI.
func clientTLS() (config *tls.Config, certificate []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, nil, err
	}
	const host = "localhost" // what go-plugin's server has in its certificate, too
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: host, Organization: []string{"Grove"}}, DNSNames: []string{host},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(30, 0, 0), // a process runs as long as its server
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		MinVersion:   tls.VersionTLS12,
		ServerName:   host,
	}, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}
