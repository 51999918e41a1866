package etcd_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// selfSigned returns a file with a new certificate and its key.
func selfSigned(t *testing.T, subject pkix.Name) string {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{Subject: subject, NotAfter: time.Now().AddDate(1, 0, 0)}
	file := filepath.Join(t.TempDir(), "pair.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, template, template, public, private))})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(private))})...)
	expect(t, "writing the certificate", os.WriteFile(file, text, 0o600), nil)
	return file
}

// serveTLS starts a frontend with TLS, and returns a function that connects to it with an offer of protocols.
func serveTLS(t *testing.T) (f *frontend, dial func(offer ...string) *tls.Conn) {
	file := selfSigned(t, pkix.Name{})
	f = serve(t, openNode(t), map[string]any{"tls_cert": file, "tls_key": file})
	return f, func(offer ...string) *tls.Conn {
		conn := tls.Client(simtest.Dial(t, strings.TrimPrefix(f.url, "https://")), &tls.Config{InsecureSkipVerify: true, NextProtos: offer})
		expect(t, "the handshake", conn.Handshake(), nil)
		return conn
	}
}

// connectByTLS gives a frontend's client a new gRPC connection, which offers protocols and may have a certificate.
func (f *frontend) connectByTLS(offer []string, own ...tls.Certificate) {
	security := credentials.NewTLS(&tls.Config{InsecureSkipVerify: true, NextProtos: offer, Certificates: own})
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return simtest.NetworkOf(f.t).DialContext(ctx, "tcp", address)
	}
	_ = f.conn.Close()
	address := "passthrough:///" + strings.TrimPrefix(f.url, "https://")
	f.conn = must(grpc.NewClient(address, grpc.WithTransportCredentials(security), grpc.WithContextDialer(dial)))
	f.KVClient, f.LeaseClient = pb.NewKVClient(f.conn), pb.NewLeaseClient(f.conn)
}

// httpOver returns a client that has one connection.
func httpOver(t *testing.T, conn *tls.Conn) *http.Client {
	conns := make(chan net.Conn, 1)
	conns <- conn
	close(conns)
	transport := &http.Transport{ForceAttemptHTTP2: true, DialTLSContext: func(context.Context, string, string) (net.Conn, error) {
		return <-conns, nil
	}}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func TestTLSPrefersHTTP2ForJSON(t *testing.T) {
	for offer, want := range map[string]int{"http/1.1 h2": 2, "h2": 2, "http/1.1": 1, "": 1} {
		simtest.Run(t, func(t *testing.T) {
			f, dial := serveTLS(t)
			client := httpOver(t, dial(strings.Fields(offer)...))
			put := func() {
				response := must(client.Post(f.url+"/v3/kv/put", "", strings.NewReader(`{"key": "YQ==", "value": "`+strings.Repeat("A", 300<<10)+`"}`)))
				expect(t, offer+": "+string(must(io.ReadAll(response.Body))), response.StatusCode, 200)
				expect(t, offer+": the version of HTTP", response.ProtoMajor, want)
			}
			put()
			put()
			watch := must(client.Post(f.url+"/v3/watch", "", strings.NewReader(`{"create_request": {"key": "YQ==", "start_revision": 3}}`)))
			defer watch.Body.Close()
			lines := bufio.NewReader(watch.Body)
			both := must(lines.ReadString('\n')) + must(lines.ReadString('\n'))
			expect(t, offer+": the watch has the event", strings.Contains(both, `"mod_revision":"3"`), true)
		})
	}
}

func TestGRPCWorksWithEveryOfferOfHTTP2(t *testing.T) {
	for _, offer := range []string{"h2", "http/1.1 h2"} {
		for _, idle := range []time.Duration{0, time.Minute} {
			simtest.Run(t, func(t *testing.T) {
				f, _ := serveTLS(t)
				f.connectByTLS(strings.Fields(offer))
				f.conn.Connect()
				<-time.After(idle)
				watch := f.watch(0)
				expect(t, offer+": the events", strings.Join(watch.until(f.put("/a", "1", 0)), " "), "/a=1@2/2/1<")
				f.put("/large", strings.Repeat("x", 300<<10), 0)
				expect(t, offer+": a large reply", len(f.all(0)) > 300<<10, true)
				_, err := f.Range(t.Context(), &pb.RangeRequest{Key: []byte("/a"), Revision: 100})
				expect(t, offer+": the code of an error", status.Code(err), codes.OutOfRange)
				f.stop()
				for err = nil; err == nil; {
					_, err = watch.Recv()
				}
				expect(t, offer+": the end of a stream", status.Code(err), codes.Unavailable)
			})
		}
	}
}

func TestAProxyMixesGRPCAndJSONOnOneConnection(t *testing.T) {
	for offer, kinds := range map[string]string{"h2 http/1.1": "grpc json grpc", "h2": "json grpc json"} {
		simtest.Run(t, func(t *testing.T) {
			f, dial := serveTLS(t)
			client := httpOver(t, dial(strings.Fields(offer)...))
			for kind := range strings.FieldsSeq(kinds) {
				path, body := "/v3/kv/put", `{"key": "L2E="}`
				if kind == "grpc" {
					path, body = "/etcdserverpb.KV/Put", "\x00\x00\x00\x00\x04\n\x02/a"
				}
				response := must(client.Post(f.url+path, "application/"+kind, bytes.NewBufferString(body)))
				expect(t, offer+": "+kind+" has a reply", len(must(io.ReadAll(response.Body))) > 0 && response.StatusCode == 200, true)
				expect(t, offer+": "+kind+" has gRPC's status", response.Trailer.Get("Grpc-Status") == "0", kind == "grpc")
			}
		})
	}
}
