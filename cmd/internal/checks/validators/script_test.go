package validators

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/cli/nodes"
	"github.com/grove-coordination/grove/cmd/internal/cli/validator"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
)

func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"grove": grove}) }

// grove is the program with only the commands for nodes and validators.
func grove() {
	commands := func(env *cli.Env) []*cobra.Command { return append(nodes.Commands(env), validator.Commands(env)...) }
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

// TestScript runs the scripts in testdata, and starts a server for each at $ZK and $ADMIN. $MODULES is a folder with
// validators.
func TestScript(t *testing.T) {
	modules := clitest.BuildValidators(t, "typed", "loop", "references")
	testscript.Run(t, testscript.Params{Dir: "testdata", RequireExplicitExec: true, Setup: func(env *testscript.Env) error {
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
