package cli

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk/textfile"
)

// ReadSecret returns the USER:PASSWORD in the value of a flag. For a value @FILE, it returns the only line of that file. A
// file without a login is an error, because the command would otherwise run anonymously.
func ReadSecret(flag, value string) ([]byte, error) {
	name, ok := strings.CutPrefix(value, "@")
	if !ok {
		return []byte(value), nil
	}
	secret, err := ReadValue(flag, value)
	if err != nil {
		return nil, err
	}
	user, password, _ := strings.Cut(secret, ":")
	user, password = textfile.Trim(user), textfile.Trim(password)
	if user == "" || password == "" {
		return nil, UsageError(fmt.Errorf("%s: %s: the file has no USER:PASSWORD", flag, name))
	}
	return []byte(user + ":" + password), nil
}
