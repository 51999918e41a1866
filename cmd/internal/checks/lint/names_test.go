package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The design notes name packages, files and declarations in backquotes. These patterns select them.
var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	sourcePath  = regexp.MustCompile(`(?:^|[\s(])(?:\./)?((?:adapters|cmd|core|examples|plugins|sdk|wasm|\.ci)(?:/[\w.-]*\w)+)`)
	goFile      = regexp.MustCompile(`^\w+\.go$`)
	declaration = regexp.MustCompile(`^(?:[a-z]\w*\.)?(?:[A-Za-z]\w*\.)[A-Z]\w*$|^[A-Z]\w*\.[a-z]\w*$|^(?:Test|Benchmark|Fuzz)[A-Z]\w*$`)
)

// declared holds the names in the module's source: "pkg.Name", "Type.Member", "pkg.Type.Member", tests, and Go files.
type declared map[string]bool

// readDeclared parses every Go file, whatever its build tags, and also returns the DESIGN.md files that it comes across.
func readDeclared(t *testing.T, module fs.FS) (names declared, notes []string) {
	t.Helper()
	names = declared{}
	err := fs.WalkDir(module, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "testdata", "node_modules", "target"}, entry.Name()):
			return fs.SkipDir
		case entry.Name() == "DESIGN.md":
			notes = append(notes, file)
		case path.Ext(file) == ".go":
			text, err := fs.ReadFile(module, file)
			if err != nil {
				return err
			}
			f, err := parser.ParseFile(token.NewFileSet(), file, text, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			names[entry.Name()] = true
			names.addFile(f)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names, notes
}

func (d declared) addFile(f *ast.File) {
	add := func(name string) { d[name], d[f.Name.Name+"."+name] = true, true }
	for _, decl := range f.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if decl.Recv == nil {
				add(decl.Name.Name)
			} else {
				add(receiverName(decl.Recv.List[0].Type) + "." + decl.Name.Name)
			}
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				for _, name := range specNames(spec) {
					add(name)
				}
			}
		}
	}
}

// specNames returns the names of constants and variables, or those of a type and its fields or interface methods.
func specNames(spec ast.Spec) (names []string) {
	switch spec := spec.(type) {
	case *ast.ValueSpec:
		for _, name := range spec.Names {
			names = append(names, name.Name)
		}
	case *ast.TypeSpec:
		names = append(names, spec.Name.Name)
		members := &ast.FieldList{}
		switch kind := spec.Type.(type) {
		case *ast.StructType:
			members = kind.Fields
		case *ast.InterfaceType:
			members = kind.Methods
		}
		for _, member := range members.List {
			for _, name := range member.Names {
				names = append(names, spec.Name.Name+"."+name.Name)
			}
		}
	}
	return names
}

// unknownNames returns the paths, Go files and declarations that a Markdown text names, and that the module does not have.
// It looks at the spans in backquotes, and at the paths in diagrams.
func unknownNames(text string, module fs.FS, names declared) (unknown []string) {
	var spans []string
	for _, block := range codeBlock.FindAllStringSubmatch(text, -1) {
		if block[1] == "text" {
			spans = append(spans, block[2])
		}
	}
	for _, span := range codeSpan.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
		spans = append(spans, span[1])
	}
	for _, span := range spans {
		for _, found := range sourcePath.FindAllStringSubmatch(span, -1) {
			if _, err := fs.Stat(module, found[1]); err != nil {
				unknown = append(unknown, found[1])
			}
		}
		name := strings.TrimSuffix(span, "()")
		if (goFile.MatchString(name) || declaration.MatchString(name) && !strings.HasSuffix(name, ".md")) && !names[name] {
			unknown = append(unknown, name)
		}
	}
	return unknown
}

// The other pages of the manual name settings of ZooKeeper and variables of examples, which look like declarations.
func TestDesignNotesNameOnlyWhatExists(t *testing.T) {
	module := os.DirFS(root(t))
	names, notes := readDeclared(t, module)
	t.Run("unknown names are found", func(t *testing.T) { checkUnknownNamesAreFound(t, module, names) })
	if len(notes) == 0 {
		t.Fatal("found no DESIGN.md")
	}
	pages := []string{"cmd/grove/manual/design.md", "cmd/grove/manual/contributing.md", "cmd/grove/manual/benchmarks.md", ".ci/README.md"}
	for _, file := range slices.Concat(pages, notes) {
		text, err := fs.ReadFile(module, file)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range unknownNames(string(text), module, names) {
			t.Errorf("%s names %s, which the source does not have", file, name)
		}
	}
}

func checkUnknownNamesAreFound(t *testing.T, module fs.FS, names declared) {
	const known = "`core/state/tree`, `core/state/tree/doc.go`, `doc.go`, `sdk.Host`, `Tree.Capture`, `tree.Tree.Capture`, `Session.Submit`, " +
		"`sdk.Op.Path`, `TestTopLevel`, `go test ./core/state/tree`, `data.min_free`, `/grove/history`, `DESIGN.md`\n"
	const wrong = "```text\nclient ──► core/forest ──► core/state/tree\n```\n" +
		"`core/state/tree/bark.go`, `bark.go`, `sdk.Guest`, `Tree.Fell`, `Tree.fell`, `txn.Tree.Capture`, `TestNothing`, `go test ./sdk/none`\n"
	want := []string{
		"core/forest", "core/state/tree/bark.go", "bark.go", "sdk.Guest", "Tree.Fell", "Tree.fell", "txn.Tree.Capture", "TestNothing", "sdk/none",
	}
	if got := unknownNames(known+wrong, module, names); !slices.Equal(got, want) {
		t.Errorf("unknown names: %q, want %q", got, want)
	}
}
