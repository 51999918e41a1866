package config

import (
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/system/shell"
)

func parseKeyFile(value any) (string, error) {
	name, err := parse.Text(value)
	if err != nil {
		return "", err
	}
	return name, datakey.CheckName(name)
}

// parseKeyCommand returns a program and its arguments. A YAML list names them, and a text is a line for the shell.
func parseKeyCommand(value any) ([]string, error) {
	if _, isList := value.([]any); isList {
		return parse.List(value)
	}
	line, err := parse.Text(value)
	if line == "" || err != nil {
		return nil, err
	}
	return shell.Command(line), nil
}

// LoadKeySource reads only data.key_file and data.key_command: from the environment, and from a file unless its name is "".
func LoadKeySource(file string, environ []string) (datakey.Source, error) {
	l, c, err := loadOnly(file, environ, "data.key_")
	if err != nil {
		return datakey.Source{}, err
	}
	if key, err := c.conflict(); err != nil {
		return datakey.Source{}, &keyError{key: key, origin: l.origin[key], err: err}
	}
	return c.Keys, nil
}
