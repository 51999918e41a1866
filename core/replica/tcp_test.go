package replica

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// patience bounds every wait in these tests.
const patience = 2 * time.Minute

// startOnTCP starts a cluster on ports of the loopback interface, which is simulated in simtest.Run. It waits until
// every node has applied a record of every node.
func startOnTCP(t *testing.T, size int, tune func(*Config)) []*testNode {
	t.Helper()
	var nodes []*testNode
	var members []cluster.Member
	for i := range size {
		l := simtest.Listen(t)
		id := fmt.Sprintf("n%d", i+1)
		members = append(members, cluster.Member{ID: id, Addr: l.Addr().String()})
		cfg := Config{ID: id, Dir: t.TempDir(), Listener: l, Logger: discard, SegmentSize: 64 << 10}
		if tune != nil {
			tune(&cfg)
		}
		nodes = append(nodes, &testNode{testMachine: new(testMachine), cfg: cfg})
	}
	for _, n := range nodes {
		n.cfg.Members = members
		log, err := Open(n.cfg, n.testMachine)
		if err != nil {
			t.Fatal(err)
		}
		n.log = log
		t.Cleanup(func() { _ = log.Close() })
	}
	proposeFromAll(t, nodes, "started")
	return nodes
}

// proposeFromAll proposes a record on each node and waits until all nodes have applied all of them. A node proposes its
// record again only after it was told that records may be lost.
func proposeFromAll(t *testing.T, nodes []*testNode, record string) {
	t.Helper()
	late := time.Now().Add(patience)
	await := func(what string, ok func() bool) {
		t.Helper()
		for tick := time.NewTicker(time.Millisecond); !ok(); <-tick.C {
			if time.Now().After(late) {
				t.Fatalf("not after %v: %s", patience, what)
			}
		}
	}
	for _, from := range nodes {
		own, proposedAt := record+" "+from.cfg.ID, -1 // the number of losses before the last proposal
		await(from.cfg.ID+" applies its record", func() bool {
			if losses := from.losses(); losses > proposedAt && from.log.Propose([]byte(own)) == nil {
				proposedAt = losses
			}
			return slices.Contains(from.state(), own)
		})
		for _, n := range nodes {
			await(n.cfg.ID+" applies the record of "+from.cfg.ID, func() bool { return slices.Contains(n.state(), own) })
		}
	}
}

// sendTo sends bytes to a port and waits until the port closes the connection.
func sendTo(t *testing.T, addr string, data []byte) {
	t.Helper()
	conn := simtest.Dial(t, addr)
	defer conn.Close()
	_, _ = conn.Write(data) // the port may close the connection before it has read everything
	_ = conn.(interface{ CloseWrite() error }).CloseWrite()
	if err := conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, conn); err != nil {
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			t.Errorf("the port keeps the connection after %.20q", data)
		}
	}
}

// The leader and the term of a running cluster do not change when programs send garbage to its peer ports.
func TestGarbageOnThePeerPort(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		nodes := startOnTCP(t, 3, nil)
		before := nodes[0].log.Status()
		id, err := strconv.ParseUint(before.Cluster, 16, 64)
		if err != nil {
			t.Fatal(err)
		}
		random := make([]byte, 1000)
		_, _ = rand.Read(random)
		begin := func(kind byte) []byte { return binary.BigEndian.AppendUint64([]byte{kind}, id) }
		hello := func(node string, term uint64) []byte {
			h := binary.BigEndian.AppendUint64(append(begin(0xA2), 1), term)
			return append(append(h, byte(len(node))), node...)
		}
		for _, data := range [][]byte{
			random,
			[]byte("GET / HTTP/1.1\r\n\r\n"),
			append([]byte{0xA1}, random...),
			append(begin(0xA1), random...),
			append(begin(0xA1), 2, 0xc0), // InstallSnapshot without a body
			append(begin(0xA1), 3, 0x80), // TimeoutNow without a sender
			append(begin(0xA2), random...),
			append([]byte{0xA3}, random...),
			append([]byte{0xA3, 2, 99}, make([]byte, 18)...),
			hello("stranger", before.Term),
			hello("n1", before.Term-1),
			append(hello("n1", before.Term), 9, 9, 9), // a member's name, and then no frame
		} {
			for _, addr := range before.Members {
				sendTo(t, addr.Addr, data)
			}
		}
		proposeFromAll(t, nodes, "after")
		if after := nodes[0].log.Status(); after.Term != before.Term || after.Leader != before.Leader {
			t.Errorf("term and leader were %d, %s and are %d, %s", before.Term, before.Leader, after.Term, after.Leader)
		}
	})
}

// logBuffer keeps the messages of a node.
type logBuffer struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// A connection in another version of the protocol is refused with one line in the log, however often it comes.
func TestOtherVersionsAreLogged(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		for want, data := range map[string][]byte{
			"request has version 7":                 {0xA3, 7, 1, 0, 0},
			"one of another version":                {0xBF},
			"this node has no tls.peer_certificate": {0x16, 3, 1},
		} {
			var out logBuffer
			n := startOnTCP(t, 1, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&out, nil)) })[0]
			addr := n.log.port.Addr()
			sendTo(t, addr, data)
			sendTo(t, addr, data)
			if err := n.log.Close(); err != nil {
				t.Error(err)
			}
			if got := out.text.String(); strings.Count(got, "refused") != 1 || !strings.Contains(got, want) {
				t.Errorf("want one line with %q, got\n%s", want, got)
			}
		}
	})
}

// With TLS, nodes that have a certificate form a cluster, and a program without one is refused.
func TestMutualTLS(t *testing.T) {
	t.Parallel()
	config := mutualTLS(t)
	nodes := startOnTCP(t, 3, func(c *Config) { c.TLS = config })
	_, err := tls.Dial("tcp", nodes[0].log.port.Addr(), &tls.Config{RootCAs: config.RootCAs, ServerName: "127.0.0.1", MaxVersion: tls.VersionTLS12})
	if err == nil {
		t.Error("connected without a certificate")
	}
}

// mutualTLS is for nodes that share one self-signed certificate.
func mutualTLS(t *testing.T) *tls.Config {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}
