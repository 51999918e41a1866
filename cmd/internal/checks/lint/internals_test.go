package lint

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

func TestListOfNATSInternalsNamesFilesAndTestsThatExist(t *testing.T) {
	const list = "adapters/nats/INTERNALS.md"
	adapter := os.DirFS(path.Join(root(t), path.Dir(list)))
	text, err := fs.ReadFile(adapter, path.Base(list))
	if err != nil {
		t.Fatal(err)
	}
	names, _ := readDeclared(t, adapter)
	for _, span := range codeSpan.FindAllStringSubmatch(string(text), -1) {
		name := span[1]
		_, err := fs.Stat(adapter, path.Join("internal", name))
		if path.Ext(name) == ".go" && err != nil || strings.HasPrefix(name, "Test") && !names[name] {
			t.Errorf("%s names %s, which the adapter does not have", list, name)
		}
	}
	reliances, _, _ := strings.Cut(string(text), "\n## Precautions")
	for row := range strings.Lines(reliances) {
		if strings.HasPrefix(row, "| `") && !strings.Contains(row, "`Test") {
			t.Errorf("%s has a row without a test: %s", list, row)
		}
	}
}
