//go:build upgrade

package upgrade

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/grove-coordination/grove/sdk"
)

// The etcd root has inherited world:anyone:r. This version's command closes it in a cluster of the release, and a client
// with a certificate keeps its keys and their revisions.
func TestClosedRootKeepsEtcdCertificates(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--nats.enabled=false")
	s.start(release)
	s.command(release, "setacl", "/", "world:anyone:r")
	s.command(release, "history", "on", "/config")
	s.command(release, "create", "/config", secretWord)
	s.command(release, "set", "/config", "new")
	addAccount(t, s.dial(super), "ann")
	s.stop()
	certificate, key := selfSigned(t)
	s.settings = append(s.settings, "--etcd.listen="+s.Etcd, "--etcd.tls=need", "--etcd.private=false",
		"--etcd.certificate="+certificate, "--etcd.key="+key, "--etcd.client_ca="+certificate)
	s.start(release)

	kv := pb.NewKVClient(dialWithCertificate(t, s.Etcd, certificate, key))
	put := func(ctx context.Context) error {
		return errorOf(kv.Put(ctx, &pb.PutRequest{Key: []byte("/registry/secret"), Value: []byte(secretWord)}))
	}
	read := func() (state etcdState) {
		succeeds(t, "the certificate reads", func(ctx context.Context) error {
			reply, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
			state = stateOf(reply)
			return err
		})
		return state
	}
	succeeds(t, "the certificate writes", put)
	before, ann := read(), s.dial(account("ann:"+passwordOf("ann")))
	_, _, err := ann.Get(t.Context(), "/etcd/registry/secret")
	must(t, err)

	s.command(today, "setacl", "--close-root")
	if _, _, err := ann.Get(t.Context(), "/etcd/registry/secret"); !errors.Is(err, sdk.CodeNoAuth) {
		t.Errorf("an account reads a key with %v", err)
	}
	if out, err := s.try(today, "--auth=", "--user=ann:"+passwordOf("ann"), "history", "/config"); err == nil {
		t.Errorf("an account reads the history of a closed node:\n%s", out)
	}
	if after := read(); after.revision != before.revision || !slices.Equal(after.keys, before.keys) {
		t.Errorf("the keys were %v, and are %v", before, after)
	}
	succeeds(t, "the certificate still writes", put)
	s.awaitFindings(nil, `^ok +upgrade`, `! root `)
}

func dialWithCertificate(t *testing.T, address, certificate, key string) *grpc.ClientConn {
	pair, err := tls.LoadX509KeyPair(certificate, key)
	must(t, err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AddCert(pair.Leaf)
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(config)))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}
