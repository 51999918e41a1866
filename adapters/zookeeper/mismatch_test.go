package zookeeper_test

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/sdk"
	sdkclient "github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// TestOneSideSpeaksTLS: a client that speaks TLS at a port without it, or the reverse, gets the reason at once.
func TestOneSideSpeaksTLS(t *testing.T) {
	ours := newAuthority(t)
	secure := &tls.Config{Certificates: []tls.Certificate{ours.issue(2, pkix.Name{CommonName: "server"})}}
	for what, test := range map[string]struct {
		server, client *tls.Config
		want           error
	}{
		"plain client": {secure, nil, sdkclient.ErrNeedsTLS},
		"TLS client":   {nil, &tls.Config{RootCAs: ours.pool(), ServerName: "localhost"}, sdkclient.ErrNoTLS},
	} {
		t.Run(what, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				address, _ := start(t, newFakeHost(), zookeeper.Config{TLS: test.server})
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				_, err := sdkclient.Dial(ctx, sdkclient.Config{Servers: []string{address}, Dial: simtest.NetworkOf(t).DialContext, TLS: test.client, Timeout: time.Minute})
				if !errors.Is(err, test.want) || ctx.Err() != nil {
					t.Errorf("error %v, want %v", err, test.want)
				}
			})
		})
	}
}

// TestRefusedInTLS: a client without a certificate that the server needs does not try until its time is up.
func TestRefusedInTLS(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ours := newAuthority(t)
		address, _ := start(t, newFakeHost(), zookeeper.Config{TLS: &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ours.pool(),
			Certificates: []tls.Certificate{ours.issue(2, pkix.Name{CommonName: "server"})}}})
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		_, err := sdkclient.Dial(ctx, sdkclient.Config{Servers: []string{address}, Dial: simtest.NetworkOf(t).DialContext, Timeout: time.Minute,
			TLS: &tls.Config{RootCAs: ours.pool(), ServerName: "localhost"}})
		if err == nil || ctx.Err() != nil {
			t.Errorf("error %v", err)
		}
	})
}

// TestSDKClientLogsInBySASL: the client of the SDK and the server agree about names and passwords of all kinds.
func TestSDKClientLogsInBySASL(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, user := range []sasl.User{{Name: "bob", Password: "secret"}, {Name: "jürgen", Password: "grün"}, {Name: `a"b\,=`, Password: "a:b"}, {Name: "名", Password: "密"}} {
			host := newFakeHost()
			address, _ := start(t, host, zookeeper.Config{Users: []sasl.User{user}, Require: []string{"sasl"}})
			dial := func(password string) error {
				k, err := sdkclient.Dial(t.Context(), sdkclient.Config{Servers: []string{address}, Dial: simtest.NetworkOf(t).DialContext, Auth: []sdkclient.Credential{
					{Scheme: "sasl", Secret: []byte(user.Name + ":" + password)}}})
				if err == nil {
					err = k.Close()
				}
				return err
			}
			if err := dial(user.Password); err != nil {
				t.Errorf("%+v: %v", user, err)
			}
			if err := dial("wrong"); !errors.Is(err, sdk.CodeAuthFailed) && !errors.Is(err, sdk.CodeAuthRequired) {
				t.Errorf("%s with a wrong password: %v", user.Name, err)
			}
		}
	})
}

// TestOtherProtocolIsNamed: the log names the protocol of a client at the wrong port, and blames no size limit.
func TestOtherProtocolIsNamed(t *testing.T) {
	for first, want := range map[string]string{
		"GET / HTTP/1.1\r\n\r\n": "the client speaks HTTP", "PRI * HTTP/2.0\r\n": "the port of etcd.listen", "*1\r\n$4\r\nPING\r\n": "the client began with",
	} {
		simtest.Run(t, func(t *testing.T) {
			var log strings.Builder
			address, _ := start(t, newFakeHost(), zookeeper.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			dial(t, address).write([]byte(first))
			time.Sleep(5 * time.Second)
			synctest.Wait()
			if got := log.String(); !strings.Contains(got, want) || strings.Contains(got, "max_frame") {
				t.Errorf("%q: %s", first, got)
			}
		})
	}
}
