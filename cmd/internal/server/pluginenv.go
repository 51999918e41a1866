package server

import (
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// machineVariables describe the machine, and hold no secret. The URL of a proxy can have a password.
var machineVariables = []string{"SSL_CERT_FILE", "SSL_CERT_DIR", "GOMAXPROCS", "TZ"}

// inheritedEnv returns the member's variables that the process of a frontend gets. The member's own executable gets all,
// except the member's settings, its memory limit, and those that the handshake sets.
func inheritedEnv(f config.Frontend) []string {
	own := f.GroveProtocol() != "" && isThisProgram(f.Command)
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		if !own {
			return !slices.Contains(machineVariables, name)
		}
		return strings.HasPrefix(name, "GROVE_") || strings.HasPrefix(name, "PLUGIN_") || name == "GOMEMLIMIT" || name == "TMPDIR"
	})
}

// isThisProgram reports whether a command starts the member's executable.
func isThisProgram(command string) bool {
	self, _ := os.Executable() // after an error, no command matches
	path, _ := exec.LookPath(command)
	mine, err := os.Stat(self)
	other, otherErr := os.Stat(path)
	return err == nil && otherErr == nil && os.SameFile(mine, other)
}
