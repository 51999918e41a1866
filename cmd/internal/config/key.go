package config

import (
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/datakey"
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
	return datakey.Shell(line), nil
}
