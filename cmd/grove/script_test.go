package main

import (
	"context"
	"encoding/json"
	"flag"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/usercache"
	"github.com/grove-coordination/grove/cmd/internal/version"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// TestMain forgets the variables and the profile with which the user of this shell connects to servers. The program that the
// tests run, which is this one under the name grove, keeps those that a test sets.
func TestMain(m *testing.M) {
	usercache.Disable()
	if name := filepath.Base(os.Args[0]); !strings.HasPrefix(name, "grove") || strings.Contains(name, ".test") {
		for _, flag := range config.ClientFlags {
			os.Unsetenv(config.ClientVariable(flag))
		}
		os.Setenv(config.ClientVariable("profile"), os.DevNull)
		_ = flag.Set("test.parallel", "6") // the tests with processes mostly wait; the command line overrides this
		os.Unsetenv("RUNTIME_DIRECTORY")   // or a simulated server would open a real socket
	}
	if os.Getenv(steadyVariable) != "" {
		replica.SlowDown(6)
	}
	testscript.Main(m, map[string]func(){
		"grove": main, "grove-holder": holder,
		"grove-relaying": func() { plugin.Serve(new(relayingFrontend)) },
		"grove-writing":  func() { plugin.Serve(new(writingFrontend)) }, "grove-guessing": func() { plugin.Serve(guessingFrontend{}) },
	})
}

type scriptCommands = map[string]func(ts *testscript.TestScript, negated bool, args []string)

// serverCommands returns the commands with which a story waits for its server.
func serverCommands(ctx context.Context) scriptCommands {
	admin := storyAdmin{network.HTTPClient(ctx, nil)}
	return scriptCommands{"watches": admin.awaitWatches, "members": admin.awaitMembers, "audited": awaitAudited, "metric": awaitMetric}
}

// startServer runs a server in this process for as long as a story lasts, on free ports. The commands of a story
// address a secured one by themselves, and log in as olga; see servertest.Server.AddAuthor.
func startServer(ctx context.Context, env *testscript.Env, secured bool) error {
	cfg := servertest.Config(filepath.Join(env.WorkDir, ".data"))
	if secured {
		cfg = servertest.Secured(cfg.DataDir)
	}
	cfg.Log.Audit = auditFile(env.WorkDir)
	s, err := servertest.Start(ctx, cfg, server.Options{Version: version.Name, Reload: reloadFrom(env.WorkDir)})
	if err != nil {
		return err
	}
	env.Defer(func() {
		if err := s.Stop(); err != nil {
			env.T().Log("server:", err)
		}
	})
	_, peerPort, _ := net.SplitHostPort(s.Peer)
	env.Vars = append(env.Vars, "ZK="+s.ZooKeeper, "ADMIN="+s.Admin, "PEER="+s.Peer, "PEER_PORT="+peerPort)
	if !secured {
		return nil
	}
	token, err := s.AddAuthor(ctx)
	env.Vars = append(env.Vars, "GROVE_SERVER="+s.ZooKeeper, "GROVE_TOKEN="+token)
	return err
}

// storyAdmin reads the admin port of the server of a story.
type storyAdmin struct{ client *http.Client }

// awaitWatches is the command "watches N": it waits until the server holds so many.
func (a storyAdmin) awaitWatches(ts *testscript.TestScript, _ bool, args []string) {
	a.awaitStatus(ts, args, func(s *statusPage) []string { return []string{strconv.FormatInt(s.Watches, 10)} })
}

// awaitMembers is the command "members ID...": it waits until these, an observer with a star, belong to the cluster and
// have told where they listen.
func (a storyAdmin) awaitMembers(ts *testscript.TestScript, _ bool, args []string) {
	a.awaitStatus(ts, args, func(s *statusPage) (ids []string) {
		for _, m := range s.Members {
			if m.Observer {
				m.ID += "*"
			}
			ids = append(ids, m.ID)
		}
		return ids
	})
}

// statusPage is what the stories look at of /status.
type statusPage struct {
	Watches int64
	Members []struct {
		ID       string
		Observer bool
	}
}

func (a storyAdmin) awaitStatus(ts *testscript.TestScript, want []string, have func(*statusPage) []string) {
	for deadline := time.Now().Add(time.Minute); ; <-time.After(5 * time.Millisecond) {
		resp, err := a.client.Get("http://" + ts.Getenv("ADMIN") + "/status")
		ts.Check(err)
		var status statusPage
		err = json.NewDecoder(resp.Body).Decode(&status)
		resp.Body.Close()
		ts.Check(err)
		if slices.Equal(have(&status), want) {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("status says %v, want %v", have(&status), want)
		}
	}
}

// auditFile is the audit log of the server of a story.
func auditFile(workDir string) string { return filepath.Join(workDir, ".audit") }

// awaitAudited is the command "audited PATTERN...": it waits until a line of the audit log matches each of them.
func awaitAudited(ts *testscript.TestScript, _ bool, args []string) {
	for _, pattern := range args {
		line, err := regexp.Compile("(?m)" + pattern)
		ts.Check(err)
		for deadline := time.Now().Add(time.Minute); ; {
			text, err := os.ReadFile(auditFile(ts.Getenv("WORK")))
			ts.Check(err)
			if line.Match(text) {
				break
			}
			if time.Now().After(deadline) {
				ts.Fatalf("the audit log has no line %s:\n%s", pattern, text)
			}
			<-time.After(5 * time.Millisecond)
		}
	}
}
