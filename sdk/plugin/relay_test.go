//go:build unix

package plugin

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// testPair returns two connected sockets.
func testPair(t *testing.T) (*net.UnixConn, *os.File) {
	conn, file, err := offerSocket(new(exec.Cmd), "UNUSED")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = conn.Close(), file.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute)) // against a hang
	return conn, file
}

func TestHostEncryptsAConnectionThatThePluginPasses(t *testing.T) {
	certificate := testCertificates(t)[0]
	plugin, file := testPair(t)
	host, err := unixConn(file)
	if err != nil {
		t.Fatal(err)
	}
	go serveSigner(host, func() *tls.Certificate { return certificate }, slog.New(slog.DiscardHandler))
	ask := func(rights []byte) (reply signerReply) {
		if _, _, err := plugin.WriteMsgUnix([]byte(`{"relay":true}`+"\n"), rights, nil); err != nil {
			t.Fatal(err)
		}
		if err := json.NewDecoder(plugin).Decode(&reply); err != nil {
			t.Fatal(err)
		}
		return reply
	}
	if reply := ask(nil); !strings.Contains(reply.Error, "needs 2 sockets") {
		t.Errorf("without sockets: %+v", reply)
	}
	raw, accepted := testPair(t)
	plain, theirs := testPair(t)
	if reply := ask(syscall.UnixRights(int(accepted.Fd()), int(theirs.Fd()))); reply.Error != "" {
		t.Fatal(reply.Error)
	}
	_, _ = accepted.Close(), theirs.Close()

	go func() { // the plugin answers after the client has closed its half
		if request, err := io.ReadAll(plain); err == nil {
			_, _ = plain.Write(request)
		}
		_ = plain.Close()
	}()
	client, request := tls.Client(raw, &tls.Config{InsecureSkipVerify: true}), strings.Repeat("hello", 100_000)
	_, _ = io.WriteString(client, request)
	_ = client.CloseWrite()
	if reply, err := io.ReadAll(client); err != nil || string(reply) != request {
		t.Errorf("got %d of %d bytes: %v", len(reply), len(request), err)
	}
}

func TestRelaysAreLimited(t *testing.T) {
	var log strings.Builder
	r := newRelays(nil, slog.New(slog.NewTextHandler(&log, nil)))
	r.open = make(chan struct{}, 1)
	start := func() (*net.UnixConn, error) {
		client, accepted := testPair(t)
		_, theirs := testPair(t)
		return client, r.start([]*os.File{accepted, theirs})
	}
	first, err := start()
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := start(); err == nil {
			t.Fatal("a connection above the limit is accepted")
		}
	}
	if strings.Count(log.String(), "limit of 1 TLS connections") != 1 {
		t.Errorf("the log is %q", &log)
	}
	_ = first.Close()
	select {
	case r.open <- struct{}{}:
	case <-time.After(time.Minute):
		t.Error("a closed connection still counts")
	}
}

func TestOneAddressCannotTakeAllRelays(t *testing.T) {
	r := newRelays(nil, slog.New(slog.DiscardHandler))
	r.open = make(chan struct{}, 1)
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	socket, err := client.File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	_, plain := testPair(t)
	r.ofAddress["127.0.0.1"] = maxRelaysOfAddress
	if err := r.start([]*os.File{socket, plain}); err == nil || !strings.Contains(err.Error(), "for one address") {
		t.Errorf("above the share of the address: %v", err)
	}
	if err := r.count(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}, 1); err != nil {
		t.Errorf("another address: %v", err)
	}
	r.ofAddress["127.0.0.1"]--
	if err := r.start([]*os.File{socket, plain}); err != nil {
		t.Fatal(err)
	}
	_ = listener.Close() // resets the connection
	r.open <- struct{}{} // waits until the relay has ended
	if got := r.ofAddress["127.0.0.1"]; got != maxRelaysOfAddress-1 {
		t.Errorf("the address has %d connections after one has closed, want %d", got, maxRelaysOfAddress-1)
	}
}

func TestRelayEndsForAClientThatStalls(t *testing.T) {
	certificate := testCertificates(t)[0]
	for shakesHands, want := range map[bool]time.Duration{false: relayHandshakeTime, true: relayWriteTime} {
		synctest.Test(t, func(t *testing.T) {
			client, accepted := net.Pipe()
			plain, theirs := net.Pipe()
			began := time.Now()
			go relay(tls.Server(accepted, &tls.Config{Certificates: []tls.Certificate{*certificate}}), theirs)
			defer client.Close()
			if shakesHands {
				_ = tls.Client(client, &tls.Config{InsecureSkipVerify: true}).Handshake()
			}
			_, err := plain.Write(make([]byte, 2*relayBuffer))
			if took := time.Since(began); err == nil || took != want {
				t.Errorf("the plugin's write ends after %v with %v, want an error after %v", took, err, want)
			}
		})
	}
}
