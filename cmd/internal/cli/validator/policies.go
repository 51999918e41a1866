package validator

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// fileMark begins the line in front of each file of a directory. By these lines, rego.wasm names the file of an error.
const fileMark = "# grove:file "

// dataMark begins the line that describes a JSON or YAML file to rego.wasm. These lines come before the policies.
const dataMark = "# grove:data "

// readPolicies joins the Rego and data files in and below a directory into the text of one setting. It leaves out tests, and
// the names that begin with a dot.
func readPolicies(directory string) (json.RawMessage, error) {
	var data, all strings.Builder
	err := fs.WalkDir(os.DirFS(directory), ".", func(name string, entry fs.DirEntry, err error) error {
		hidden := err == nil && name != "." && strings.HasPrefix(entry.Name(), ".")
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", directory, err)
		case hidden && entry.IsDir():
			return fs.SkipDir
		case hidden, entry.IsDir():
			return nil
		case entry.Type() == fs.ModeSymlink && isDirectory(filepath.Join(directory, name)):
			return fmt.Errorf("%s is a link to a directory: copy its policies instead", filepath.Join(directory, name))
		case strings.HasSuffix(name, ".rule.yaml"), strings.HasSuffix(name, ".cases.yaml"):
			return nil
		case slices.Contains([]string{".json", ".yaml", ".yml"}, filepath.Ext(name)):
			return writeDataLine(&data, directory, name)
		case !strings.HasSuffix(name, ".rego"), strings.HasSuffix(name, "_test.rego"):
			return nil
		}
		text, err := textfile.Read(filepath.Join(directory, name))
		fmt.Fprintf(&all, "%s%s\n%s\n", fileMark, oneLine(name), strings.TrimSuffix(text, "\n"))
		return err
	})
	if err != nil {
		return nil, err
	}
	if all.Len() == 0 {
		return nil, fmt.Errorf("%s: the directory has no policy: settings are a file, or a directory of .rego files", directory)
	}
	return json.Marshal(data.String() + all.String())
}

// writeDataLine describes a JSON or YAML file. As in a bundle of OPA, only a file named data is loaded. Other files are
// often sample documents, so the cluster gets only their names, for a warning.
func writeDataLine(out *strings.Builder, directory, name string) (err error) {
	file := map[string]string{"name": name}
	if filepath.Base(name) == "data"+filepath.Ext(name) {
		if file["text"], err = textfile.Read(filepath.Join(directory, name)); err != nil {
			return err
		}
	}
	out.WriteString(dataMark)
	return json.NewEncoder(out).Encode(file)
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
