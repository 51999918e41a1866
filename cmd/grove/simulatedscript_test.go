package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/abi"
	"github.com/grove-coordination/grove/sdk/simtest"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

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
