//go:build slow && unix

package plugins_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// web is a frontend that answers every HTTP request.
type web struct{ plugin.Listener }

func (*web) Name() string { return "web" }

func (f *web) Serve(ctx context.Context, _ sdk.Host) error {
	return f.ListenAndServeHTTP(ctx, "unused", &http.Server{Handler: http.NotFoundHandler()})
}

// webSpec returns a spec with the certificate of a test server.
func webSpec(t *testing.T, server *httptest.Server) plugins.Spec {
	program, programErr := os.Executable()
	key, keyErr := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	pair := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	file := filepath.Join(t.TempDir(), "member.pem")
	if err := errors.Join(programErr, keyErr, os.WriteFile(file, pair, 0o600)); err != nil {
		t.Fatal(err)
	}
	return plugins.Spec{Name: "web", Command: program, Args: []string{"web"}, Listen: "127.0.0.1:0", CertificateFile: file, KeyFile: file}
}

func TestPortStaysOpenAcrossRestarts(t *testing.T) {
	other := httptest.NewTLSServer(nil)
	defer other.Close()
	client, spec := other.Client(), webSpec(t, other)
	client.Timeout, client.Transport.(*http.Transport).DisableKeepAlives = time.Minute, true
	s := plugins.New(slog.New(slog.DiscardHandler), nil)
	var running, calling sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = s.Run(t.Context(), noCore{}, nil) })
	<-s.Started()
	reload := func(want string, specs ...plugins.Spec) {
		t.Helper()
		if _, err := s.Reload(specs); !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("reload: %v, want %s", err, want)
		}
	}
	reload("<nil>", spec)
	where := s.Status()[0].Where
	post := func() error {
		reply, err := client.Post(where, "", nil)
		if err != nil {
			return err
		}
		return reply.Body.Close()
	}

	ctx, stop := context.WithCancel(t.Context())
	calling.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			if err := post(); err != nil {
				t.Errorf("a request during the changes: %v", err)
				return
			}
		}
	})
	if err := s.Restart("web"); err != nil {
		t.Error(err)
	}
	changed, ignoring, taken := spec, spec, spec
	changed.Env, ignoring.Args, taken.Listen = []string{"VERSION=second"}, []string{"plugin"}, other.Listener.Addr().String()
	reload("<nil>", changed)
	reload("or remove listen; the old frontends run again", ignoring)
	reload("in use; set listen to a free address of this member; nothing was changed", taken)
	stop()
	calling.Wait()

	pid := s.Status()[0].Usage.PID
	if pid == 0 || syscall.Kill(pid, syscall.SIGKILL) != nil {
		t.Fatalf("no process: %+v", s.Status())
	}
	for tick := time.Tick(time.Millisecond); s.Status()[0].Usage.PID == pid; {
		<-tick
	}
	if err := post(); err != nil {
		t.Errorf("after a crash: %v", err)
	}
	reload("<nil>")
	if err := post(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after the removal: %v", err)
	}
}
