//go:build slow

package main

import (
	"errors"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// TestScript runs the stories of testdata/script: what a user types, and what he sees.
func TestScript(t *testing.T) {
	if testing.Short() {
		t.Skip("with the race detector each of its many commands takes long to start")
	}
	t.Parallel()
	testscript.Run(t, testscript.Params{Dir: "testdata/script", RequireExplicitExec: true, Setup: lengthenTimeouts})
}

// TestServerScript runs the stories of testdata/server, each beside a server of its own: $ZK, $ADMIN and $PEER are
// its addresses; super:secret may do everything. These stories need processes, signals or a shell.
func TestServerScript(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir: "testdata/server", RequireExplicitExec: true, Cmds: serverCommands(t.Context()),
		Setup: func(env *testscript.Env) error {
			return errors.Join(lengthenTimeouts(env), startServer(t.Context(), env, false))
		},
	})
}

// lengthenTimeouts gives the programs of a story timeouts that only a hang reaches.
func lengthenTimeouts(env *testscript.Env) error {
	env.Setenv(config.ClientVariable("timeout"), "2m")
	env.Setenv(steadyVariable, "1")
	return nil
}
