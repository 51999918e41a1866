package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"
)

// storedName is the name of the node that a data folder belongs to, if the first release made it of the same text: there a
// node.id that YAML takes for a number was named after the number, "8" for 010. Otherwise it is the text itself.
func storedName(id, dir string) string {
	stored, err := os.ReadFile(filepath.Join(dir, "node.id"))
	if err != nil {
		return id // the folder is new, or the server names the error when it opens the folder
	}
	var number any
	if yaml.Unmarshal([]byte(id), &number) == nil && fmt.Sprint(number) == strings.TrimSpace(string(stored)) {
		return fmt.Sprint(number)
	}
	return id
}
