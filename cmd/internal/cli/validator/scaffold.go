package validator

import (
	"bytes"
	"embed"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/sdk/guest"
)

// scaffolds contains a validator called greet: one folder for each language, and one that the compiled languages share.
//
//go:embed all:scaffold
var scaffolds embed.FS

// kitFolders maps a language to the folder into which scaffold copies its guest library. Go downloads its own.
var kitFolders = map[string]string{"rust": "grove-guest", "assemblyscript": ".", "c": "."}

// scaffold writes the files of a new validator into the folder name below dir. That folder must not exist.
func scaffold(dir, name, language string) (err error) {
	dir = filepath.Join(dir, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = os.RemoveAll(dir) // a part of the files would stop the next try
		}
	}()
	parts := []string{"all", language}
	if language == "javascript" || language == "rego" {
		parts = parts[1:]
	}
	for _, part := range parts {
		if err := copyTemplate(dir, name, "scaffold/"+part); err != nil {
			return err
		}
	}
	if folder, ok := kitFolders[language]; ok {
		return os.CopyFS(filepath.Join(dir, folder), guest.Kit(language))
	}
	return nil
}

// copyTemplate copies a folder of scaffolds into dir, and replaces greet with the validator's name.
func copyTemplate(dir, name, folder string) error {
	named := strings.NewReplacer("greet", name, "Greet", camelCase(name))
	return fs.WalkDir(scaffolds, folder, func(path string, entry fs.DirEntry, err error) error {
		into := filepath.Join(dir, named.Replace(strings.TrimPrefix(path, folder)))
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(into, 0o755)
		}
		text, err := scaffolds.ReadFile(path)
		if err != nil {
			return err
		}
		mode := fs.FileMode(0o644)
		switch filepath.Base(into) {
		case "build.sh":
			mode = 0o755
		case "main.go":
			text = asProgram(text)
		}
		return os.WriteFile(into, []byte(named.Replace(string(text))), mode)
	})
}

// asProgram turns the template for Go into a main package. The template is a library, so that the compiler and the linters
// check it, but `go install ./cmd/...` does not install it.
func asProgram(library []byte) []byte {
	return append(bytes.Replace(library, []byte("\npackage greet\n"), []byte("\npackage main\n"), 1), "\nfunc main() {}\n"...)
}

// camelCase converts a name such as first-word to FirstWord.
func camelCase(name string) (text string) {
	for word := range strings.SplitSeq(name, "-") {
		if word != "" {
			text += strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return text
}
