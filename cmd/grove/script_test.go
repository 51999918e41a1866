package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/cmd/internal/system/usercache"
	"github.com/grove-coordination/grove/cmd/internal/version"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
	"github.com/grove-coordination/grove/sdk/shared/abi"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/wasm/wasmtest"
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

// TestSimulatedScript runs the stories of testdata/simulated as TestServerScript does, but with the commands in this
// process, on virtual time. $MODULES is a folder with validators. The stories in the folder secured get a secured server
// and an account. In place of "exec grove" a story has:
//
//	[!] run grove ARGS   runs a command that must succeed, or fail
//	status N grove ARGS  runs a command that must end with this status
//	start grove ARGS     starts a command in the background
//	interrupt            ends that command as SIGINT does; it must succeed
//	ended N              waits for that command, which must end by itself with this status
//	input STRING         gives the next command this standard input, with Go's escapes
//	sleep DURATION       lets time pass
//	text NAME STRING     sets a variable to a text with Go's escapes
//	file NAME STRING     writes such a text to a file
func TestSimulatedScript(t *testing.T) {
	modules := clitest.BuildValidators(t, "typed")
	writeLargeModule(t, filepath.Join(modules, "large.wasm"))
	writeDeclaredModule(t, filepath.Join(modules, "prices-1.wasm"), "1.0.0", "old")
	writeDeclaredModule(t, filepath.Join(modules, "prices-2.wasm"), "2.0.0", "tree")
	files, err := filepath.Glob("testdata/simulated/*.txt")
	secured, _ := filepath.Glob("testdata/simulated/secured/*.txt") // the pattern is valid
	if err != nil || len(files) == 0 || len(secured) == 0 {
		t.Fatal("no stories: ", err)
	}
	for _, file := range append(files, secured...) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				s := &simulatedStory{T: t, ctx: networktest.Context(t)}
				testscript.RunT(s, testscript.Params{Files: []string{file}, Cmds: s.commands(), Setup: func(env *testscript.Env) error {
					t.Chdir(env.WorkDir)
					env.Setenv("MODULES", modules)
					return startServer(s.ctx, env, slices.Contains(secured, file))
				}})
			})
		})
	}
}

// writeLargeModule writes a validator that takes any settings and admits every write. It has the size of one in Go, but
// no code that takes seconds to compile.
func writeLargeModule(t *testing.T, file string) {
	module := wasmtest.Guest(wasmtest.I64(0))
	module.Funcs = append(module.Funcs, wasmtest.Func{Export: abi.ExportConfigure, Sig: "ii:I", Body: wasmtest.I64(0)})
	module.Segments = [][]byte{make([]byte, 5<<19)}
	rand.Read(module.Segments[0])
	if err := os.WriteFile(file, module.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
}

// writeDeclaredModule writes a version of the module prices, which accepts every write.
func writeDeclaredModule(t *testing.T, file, version, reads string) {
	module := wasmtest.Declared(sdk.Declaration{
		Name: "prices", Version: version, Description: "Checks prices.", Reads: reads, Kinds: []string{"create", "set"},
		SettingsSchema: `{"properties": {"most": {"type": "integer"}}}`,
	})
	if err := os.WriteFile(file, module.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
}

// simulatedStory is the testscript.T of one story. It starts no subtest, because testing/synctest allows none.
type simulatedStory struct {
	*testing.T
	ctx    context.Context
	cancel func()              // ends the command in the background
	wait   func() (status int) // waits for it
	input  string
}

func (s *simulatedStory) Run(_ string, story func(testscript.T)) { story(s) }
func (*simulatedStory) Parallel()                                {}
func (*simulatedStory) Verbose() bool                            { return testing.Verbose() }

func (s *simulatedStory) commands() scriptCommands {
	commands := serverCommands(s.ctx)
	commands["run"] = func(ts *testscript.TestScript, fails bool, args []string) {
		if status := s.start(s.ctx, ts, args)(); (status != 0) != fails {
			ts.Fatalf("the status is %d", status)
		}
	}
	commands["status"] = func(ts *testscript.TestScript, _ bool, args []string) {
		if status := s.start(s.ctx, ts, args[1:])(); strconv.Itoa(status) != args[0] {
			ts.Fatalf("the status is %d", status)
		}
	}
	commands["start"] = func(ts *testscript.TestScript, _ bool, args []string) {
		ctx, cancel := context.WithCancel(s.ctx)
		wait := s.start(ctx, ts, args)
		s.cancel, s.wait = cancel, wait
	}
	commands["ended"] = func(ts *testscript.TestScript, _ bool, args []string) {
		defer time.AfterFunc(time.Minute, func() { s.Error("the command goes on"); s.cancel() }).Stop()
		if status := s.wait(); strconv.Itoa(status) != args[0] {
			ts.Fatalf("the status is %d", status)
		}
	}
	commands["file"] = func(ts *testscript.TestScript, _ bool, args []string) {
		content, err := strconv.Unquote(`"` + args[1] + `"`)
		ts.Check(err)
		ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(content), 0o600))
	}
	commands["input"] = func(ts *testscript.TestScript, _ bool, args []string) {
		var err error
		s.input, err = strconv.Unquote(`"` + args[0] + `"`)
		ts.Check(err)
	}
	commands["interrupt"] = func(ts *testscript.TestScript, _ bool, _ []string) {
		s.cancel()
		if status := s.wait(); status != 0 {
			ts.Fatalf("the status is %d", status)
		}
	}
	commands["sleep"] = func(ts *testscript.TestScript, _ bool, args []string) {
		duration, err := time.ParseDuration(args[0])
		ts.Check(err)
		time.Sleep(duration)
	}
	commands["text"] = func(ts *testscript.TestScript, _ bool, args []string) {
		text, err := strconv.Unquote(`"` + args[1] + `"`)
		ts.Check(err)
		ts.Setenv(args[0], text)
	}
	return commands
}

// start starts a command line. The function that it returns waits for the command, and gives its output to the story.
func (s *simulatedStory) start(ctx context.Context, ts *testscript.TestScript, line []string) (wait func() (status int)) {
	if line[0] != "grove" {
		ts.Fatalf("only grove runs on virtual time")
	}
	for _, flag := range []string{"server", "admin", "token"} {
		s.Setenv(config.ClientVariable(flag), ts.Getenv(config.ClientVariable(flag)))
	}
	time.Sleep(10 * time.Millisecond) // as the start of a process takes
	var stdout, stderr logBuffer
	var status int
	var running sync.WaitGroup
	stdin := strings.NewReader(s.input)
	s.input = ""
	running.Go(func() { status = run(ctx, line[1:], stdin, &stdout, &stderr) })
	s.Cleanup(running.Wait)
	return func() int {
		running.Wait()
		fmt.Fprint(ts.Stdout(), stdout.text.String())
		fmt.Fprint(ts.Stderr(), stderr.text.String())
		return status
	}
}
