package validators

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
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
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

func TestMain(m *testing.M) {
	replica.SlowDown(6)
	testscript.Main(m, map[string]func(){"grove": grove})
}

func commands(env *cli.Env) []*cobra.Command {
	return append(nodes.Commands(env), validator.Commands(env)...)
}

// grove is the program with only the commands for nodes and validators.
func grove() {
	stdin, err := io.ReadAll(os.Stdin)
	if err == nil {
		var stdout string
		stdout, err = clitest.RunWithInput(context.Background(), commands, string(stdin), os.Stderr, os.Args[1:]...)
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

// TestScript runs the scripts in testdata, and starts a server for each at $ZK and $ADMIN. $MODULES is a folder with
// validators.
func TestScript(t *testing.T) {
	modules := clitest.BuildValidators(t, "typed", "loop", "references")
	compiled := compile(t, modules)
	testscript.Run(t, testscript.Params{Dir: "testdata", RequireExplicitExec: true, Setup: func(env *testscript.Env) error {
		if err := os.CopyFS(filepath.Join(env.WorkDir, ".data", "wasm-cache"), os.DirFS(compiled)); err != nil {
			return err
		}
		s, err := servertest.Start(t.Context(), servertest.Config(filepath.Join(env.WorkDir, ".data")), server.Options{})
		if err != nil {
			return err
		}
		env.Defer(func() {
			if err := s.Stop(); err != nil {
				env.T().Log("server:", err)
			}
		})
		env.Vars = append(env.Vars, "MODULES="+modules, "ZK="+s.ZooKeeper, "ADMIN="+s.Admin)
		return nil
	}})
}
