package cli

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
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

// pipes keeps the values that were read from files such as /dev/stdin, which give them only once.
var pipes sync.Map // from the name to a pipeValue

type pipeValue struct {
	file  fs.FileInfo
	value string
}

// readAgain returns the only line that a file has now. For a pipe it returns the line that it has read first.
func readAgain(name string) (string, error) {
	file, err := os.Stat(name)
	if err != nil || file.Mode().IsRegular() {
		return textfile.ReadValue(name)
	}
	if kept, ok := pipes.Load(name); ok && os.SameFile(kept.(pipeValue).file, file) {
		return kept.(pipeValue).value, nil
	}
	value, err := textfile.ReadValue(name)
	if err == nil {
		pipes.Store(name, pipeValue{file, value})
	}
	return value, err
}
