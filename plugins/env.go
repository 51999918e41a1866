package plugins

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
)

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// ParseEnv checks environment variables for [Spec.Env]. Each is NAME=VALUE, or NAME alone for the value that this process
// has. An error never quotes a value.
func ParseEnv(variables []string) ([]string, error) {
	var env []string
	for _, variable := range variables {
		name, value, ok := strings.Cut(variable, "=")
		if !ok {
			value, ok = os.LookupEnv(name)
		}
		switch {
		case !variableName.MatchString(name):
			return nil, errors.New("the name of a variable has letters, digits and underscores, and does not begin with a digit")
		case name == "GROVE_PLUGIN" || strings.HasPrefix(name, "PLUGIN_"):
			return nil, fmt.Errorf("%s: the handshake uses GROVE_PLUGIN and the names that begin with PLUGIN_", name)
		case !ok:
			return nil, fmt.Errorf("%s has no value, and the server has no such variable to pass on", name)
		case strings.ContainsRune(value, 0):
			return nil, fmt.Errorf("%s: a value cannot contain a zero byte", name)
		}
		env = append(env, name+"="+value)
	}
	return env, nil
}
