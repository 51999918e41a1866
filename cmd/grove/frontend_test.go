package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// writingFrontend is a plugin that writes its variable TOKEN to a node.
type writingFrontend struct {
	Path string `json:"path"`
}

func (*writingFrontend) Name() string                      { return "writing" }
func (f *writingFrontend) Configure(settings []byte) error { return plugin.DecodeSettings(settings, f) }
func (*writingFrontend) Metrics() []sdk.Metric             { return []sdk.Metric{{Name: "writes_total", Value: 7}} }

func (f *writingFrontend) Serve(ctx context.Context, host sdk.Host) error {
	tree := sdk.NewReopeningCaller(host, sdk.Login{})
	defer tree.Close()
	_, _ = tree.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: f.Path, Data: []byte(os.Getenv("TOKEN")), ACL: sdk.OpenACL()})
	<-ctx.Done()
	return nil
}

// reloadFrom returns a function that reads the configuration of a story.
func reloadFrom(workDir string) func() (config.Config, error) {
	return func() (config.Config, error) {
		return config.Load(config.Sources{File: filepath.Join(workDir, "koanf.yaml")})
	}
}

// awaitMetric is the command "metric LINE": it waits until the server's metrics have that line.
func awaitMetric(ts *testscript.TestScript, _ bool, args []string) {
	for deadline := time.Now().Add(time.Minute); ; <-time.After(20 * time.Millisecond) {
		resp, err := http.Get("http://" + ts.Getenv("ADMIN") + "/metrics")
		ts.Check(err)
		page, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		ts.Check(err)
		if strings.Contains(string(page), "\n"+args[0]+"\n") {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("the metrics have no line %s:\n%s", args[0], page)
		}
	}
}

// guessingFrontend is a plugin whose client logs in as admin with a wrong password.
type guessingFrontend struct{}

func (guessingFrontend) Name() string { return "guessing" }

func (guessingFrontend) Serve(ctx context.Context, host sdk.Host) error {
	tree := sdk.NewReopeningCaller(host, sdk.Login{})
	defer tree.Close()
	for ctx.Err() == nil {
		if _, err := tree.Do(ctx, sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("admin:open-sesame")}); err == nil {
			<-ctx.Done()
		}
	}
	return nil
}

// relayingFrontend is a plugin without any limit of its own. It sets a node for POST /set?path=, and answers with the error.
// For POST /deaf?path= it opens a session that reads the node again and again, and never takes a reply. For POST /as it
// logs in and carries out a relayedOp.
type relayingFrontend struct{ where atomic.Pointer[string] }

func (*relayingFrontend) Name() string { return "relaying" }

func (f *relayingFrontend) Ready() (string, error) {
	if where := f.where.Load(); where != nil {
		return *where, nil
	}
	return "", sdk.ErrNotServing
}

func (f *relayingFrontend) Serve(ctx context.Context, host sdk.Host) error {
	login := sdk.Login{Timeout: 40 * time.Second}
	caller := sdk.NewReopeningCaller(host, login)
	defer caller.Close()
	mux := http.NewServeMux()
	mux.HandleFunc("/set", func(w http.ResponseWriter, r *http.Request) {
		data, _ := io.ReadAll(r.Body)
		if _, err := caller.Do(ctx, sdk.Op{Kind: sdk.OpSetData, Path: r.URL.Query().Get("path"), Data: data, Version: sdk.AnyVersion}); err != nil {
			fmt.Fprint(w, inWords(err))
		}
	})
	mux.HandleFunc("/deaf", func(_ http.ResponseWriter, r *http.Request) {
		session, err := host.Open(ctx, login)
		for i := uint64(0); err == nil && i < deafReads; i++ {
			err = session.Submit(ctx, i, &sdk.Op{Kind: sdk.OpGetData, Path: r.URL.Query().Get("path")})
		}
	})
	mux.HandleFunc("/as", func(w http.ResponseWriter, r *http.Request) {
		var request relayedOp
		_ = json.NewDecoder(r.Body).Decode(&request) // the test has written it
		fmt.Fprint(w, inWords(request.carryOut(ctx, host)))
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	f.where.Store(new("http://" + listener.Addr().String()))
	_ = http.Serve(listener, mux) // ends with the listener
	return nil
}

// relayedOp is an operation of a client with its login, if it has one.
type relayedOp struct {
	User, Secret string
	Op           sdk.Op
}

func (r relayedOp) carryOut(ctx context.Context, host sdk.Host) (err error) {
	login := sdk.Login{Timeout: 40 * time.Second}
	if r.User != "" {
		if login.Identities, err = sdk.LogIn(ctx, host, sdk.Credentials{User: r.User, Secret: r.Secret}); err != nil {
			return err
		}
	}
	session, err := host.Open(ctx, login)
	if err != nil {
		return err
	}
	caller := sdk.NewCaller(session)
	defer caller.Close(ctx)
	_, err = caller.Do(ctx, r.Op)
	return err
}

// deafReads is how often a client that takes no reply reads a node of 1 MB.
const deafReads = 60

// inWords returns ZooKeeper's number for an error and its text, or "" for nil.
func inWords(err error) string {
	if err == nil {
		return ""
	}
	code, _ := errors.AsType[sdk.Code](err)
	return fmt.Sprintf("%d %v", code, err)
}
