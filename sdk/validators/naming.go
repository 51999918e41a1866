package validators

import (
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/pattern"
)

const (
	defaultNames = `[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?`
	anyCounter   = "0000000000" // stands for what the server appends to the name of a sequential node
)

// Naming returns a validator under which the name of a new node must match the regular expression in the settings. Without
// settings, names must be labels of the DNS.
func Naming(settings []byte) (Validator, error) {
	source, err := namePattern(settings)
	if err != nil {
		return Validator{}, err
	}
	names, err := pattern.Compile("^(?:" + source + ")$")
	return Validator{Reads: "none", Parents: true, Judge: Each(func(op *sdk.WriteOp) string {
		_, name := sdk.SplitPath(op.Path)
		if op.Mode.Sequential() {
			name += anyCounter
		}
		if creates(op) && !names.MatchString(name) {
			return fmt.Sprintf("%s: the name must match %s", op.Path, names)
		}
		return ""
	})}, err
}

func namePattern(settings []byte) (pattern string, err error) {
	if settings == nil {
		return defaultNames, nil
	}
	for line := range strings.Lines(string(settings)) {
		switch line = strings.TrimSpace(line); {
		case line == "" || line[0] == '#':
		case pattern != "":
			return "", fmt.Errorf("there are two patterns, %s and %s: join them with |", pattern, line)
		default:
			pattern = line
		}
	}
	if pattern == "" {
		return "", errors.New("a pattern is needed")
	}
	return pattern, nil
}
