// Package plugintest gives the test of a frontend a real server. It runs the program grove, so the frontend's module needs
// none of the server's dependencies. The frontend runs in the test's process, and sees the server as a plugin does.
package plugintest

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// Config describes the server of a test. The zero value serves everybody.
type Config struct {
	Users        map[string]string // passwords by name; a login proves sasl:NAME
	RequireLogin bool              // the server refuses clients that have not logged in

	// Name and Grant are as in the frontend's entry. Without Grant, all nodes are granted.
	Name  string
	Grant []string
}

// Start starts an empty server that serves until the test ends. It runs the program that the environment variable GROVE
// names, or else grove from PATH.
func Start(t testing.TB, config Config) sdk.Host {
	t.Helper()
	cmd := exec.Command(cmp.Or(os.Getenv("GROVE"), "grove"), "frontend", "host")
	for user, password := range config.Users {
		cmd.Args = append(cmd.Args, "--login="+user+":"+password)
	}
	if config.RequireLogin {
		cmd.Args = append(cmd.Args, "--require-login")
	}
	if config.Name != "" {
		cmd.Args = append(cmd.Args, "--name="+config.Name)
	}
	for _, grant := range config.Grant {
		cmd.Args = append(cmd.Args, "--grant="+grant)
	}
	var log bytes.Buffer
	cmd.Stderr = &log
	requests, inErr := cmd.StdinPipe()
	replies, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatalf("the test needs the program grove in PATH, or its path in GROVE: %v", err)
	}
	t.Cleanup(func() {
		_ = requests.Close() // which ends the server
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", cmd.Path, err, &log)
		}
	})
	host := plugin.ConnectHost(replies, requests)
	if _, err := host.Status(t.Context()); err != nil {
		t.Fatalf("%s starts no server: %v", cmd.Path, err)
	}
	return host
}
