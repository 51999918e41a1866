package main

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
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
