package config

import (
	"path/filepath"
	"strings"
)

// FolderPrefix starts a path in a configuration file that is relative to the folder of that file.
const FolderPrefix = "$CONFIG_DIR/"

// resolveFolder replaces FolderPrefix by folder at the start of each text in a decoded YAML value.
func resolveFolder(value any, folder string) any {
	switch v := value.(type) {
	case string:
		if rest, ok := strings.CutPrefix(v, FolderPrefix); ok {
			return filepath.Join(folder, rest)
		}
	case []any:
		for i := range v {
			v[i] = resolveFolder(v[i], folder)
		}
	case map[string]any:
		for key := range v {
			v[key] = resolveFolder(v[key], folder)
		}
	}
	return value
}
