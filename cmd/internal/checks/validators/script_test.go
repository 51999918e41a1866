//go:build slow

package validators

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/cli/nodes"
	"github.com/grove-coordination/grove/cmd/internal/cli/validator"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
	"github.com/grove-coordination/grove/cmd/internal/system/usercache"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

func TestMain(m *testing.M) {
	usercache.Disable()
	replica.SlowDown(6)
	testscript.Main(m, map[string]func(){"grove": grove})
}

func commands(env *cli.Env) []*cobra.Command {
	return append(nodes.Commands(env), validator.Commands(env)...)
}

// tokenVariable has the login of a script's commands. They ignore the variables of the real program.
const tokenVariable = "SCRIPT_TOKEN"

// grove is the program with only the commands for nodes and validators.
func grove() {
	stdin, err := io.ReadAll(os.Stdin)
	args := os.Args[1:]
	if token := os.Getenv(tokenVariable); token != "" && !slices.Contains(args, "--user") {
		args = append([]string{"--token", token}, args...)
	}
	if err == nil {
		var stdout string
		stdout, err = clitest.RunWithInput(context.Background(), commands, string(stdin), os.Stderr, args...)
		fmt.Print(stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "grove:", err)
	}
	os.Exit(cli.ExitStatus(err))
}

// compile returns a cache with the machine code of all modules in a folder, which saves each server some seconds.
func compile(t *testing.T, modules string) (cache string) {
	cache = t.TempDir()
	engine, err := wasm.New(wasm.Config{CacheDir: cache})
	if err != nil {
		t.Fatal(err)
	}
	defer engine.Close()
	files, _ := filepath.Glob(filepath.Join(modules, "*.wasm")) // the pattern is valid
	var all sync.WaitGroup
	for _, file := range files {
		all.Go(func() {
			code, err := os.ReadFile(file)
			var v sdk.Validator
			if err == nil {
				v, err = engine.Load(t.Context(), sdk.Module{Name: file, Code: code})
			}
			if err == nil {
				err = v.(io.Closer).Close()
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	return cache
}

// TestScript runs the scripts in testdata, and starts a server for each at $ZK and $ADMIN. It is secured, and the commands
// log in with the account of servertest.Server.AddAuthor, except for the scripts in the folder open. $MODULES is a folder
// with validators.
func TestScript(t *testing.T) {
	modules := clitest.BuildValidators(t, "typed", "loop", "references")
	compiled := compile(t, modules)
	for dir, secured := range map[string]bool{"testdata": true, "testdata/open": false} {
		testscript.Run(t, testscript.Params{Dir: dir, RequireExplicitExec: true, Setup: func(env *testscript.Env) error {
			env.Setenv("MODULES", modules)
			if err := os.CopyFS(filepath.Join(env.WorkDir, ".data", "wasm-cache"), os.DirFS(compiled)); err != nil {
				return err
			}
			return startServer(t.Context(), env, secured)
		}})
	}
}

func startServer(ctx context.Context, env *testscript.Env, secured bool) error {
	cfg := servertest.Config(filepath.Join(env.WorkDir, ".data"))
	if secured {
		cfg = servertest.Secured(cfg.DataDir)
	}
	s, err := servertest.Start(ctx, cfg, server.Options{})
	if err != nil {
		return err
	}
	env.Defer(func() {
		if err := s.Stop(); err != nil {
			env.T().Log("server:", err)
		}
	})
	env.Vars = append(env.Vars, "ZK="+s.ZooKeeper, "ADMIN="+s.Admin)
	if !secured {
		return nil
	}
	token, err := s.AddAuthor(ctx)
	env.Setenv(tokenVariable, token)
	return err
}
