package lint

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// publicAPI lists the packages that other programs are meant to import.
var publicAPI = []string{
	"sdk", "sdk/access", "sdk/client", "sdk/clienttest", "sdk/digest", "sdk/history", "sdk/recipes", "sdk/wire", // for clients
	"sdk/abi", "sdk/guest", "sdk/validators", "sdk/validators/schema", // for validators
	"sdk/budget", "sdk/plugin", "sdk/plugin/pluginpb", "sdk/sdktest", "sdk/simtest", "sdk/usage", // for frontends
	"sdk/plugin/plugintest",               // for their tests
	"sdk/mirror", "sdk/mirror/natsmirror", // for copies of a subtree
	"cmd/embedded", "cmd/embedded/grovetest", // to embed a whole server
	"core", "plugins", // to embed parts of one
	"adapters/zookeeper", "adapters/zookeeper/kerberos", "adapters/zookeeper/sasl", // ZooKeeper's protocol for any host
	"adapters/etcd", "adapters/etcd/snapshot", // etcd's protocol, likewise, and the files that it gives
}

// ownUse follows the name in the first sentence of every other importable package. Lists show only that sentence.
const ownUse = ", which is for Grove's own use, "

// whyImportable matches the sentence that says why such a package is not internal.
var whyImportable = regexp.MustCompile(`This package is importable only so that ` +
	`(programs for earlier releases keep working|(adapters and commands|the client and the core) can share it)\.`)

// A package that another module can import is public on purpose, or says that it is not.
func TestImportablePackagesArePublicOrSaySo(t *testing.T) {
	missing := slices.Clone(publicAPI)
	for _, p := range list(t) {
		path, _ := room(p.ImportPath)
		name, comment := packageComment(t, p)
		if !importable(path, name) {
			continue
		}
		missing = slices.DeleteFunc(missing, func(listed string) bool { return listed == path })
		warning := "Package " + name + ownUse
		switch public, warns := slices.Contains(publicAPI, path), strings.HasPrefix(comment, warning); {
		case public && warns:
			t.Errorf("%s is listed as public API, but its comment says that it is for Grove's own use", path)
		case !public && !warns:
			t.Errorf("%s: make it internal, list it in publicAPI, or begin its comment with %q", path, warning)
		case !public && !whyImportable.MatchString(comment):
			t.Errorf("%s: make it internal, or put this into its comment: %s", path, whyImportable)
		}
	}
	for _, path := range missing {
		t.Errorf("publicAPI lists %s, which no other module can import", path)
	}
}

// importable reports whether another module can import the package with that path and name.
func importable(path, name string) bool {
	return name != "" && name != "main" && !slices.Contains(strings.Split(path, "/"), "internal")
}

// addedNames has the reason for each name that a package for Grove's own use has exported since release 0.9.0. A key has the
// form "core/tree.Tree.Get". The reason says why the name cannot be unexported or in an internal package.
var addedNames = map[string]string{
	"adapters/http.ExportOptions.NodeByNode": "the program implements the export",

	"adapters/nats.Relay.PermitReplacement": "the server, in another folder, tells its relay of the feature level",

	"core/replica.SecondCluster":                    "a value of Trouble, like the released values",
	"core/replica/membership.Node.HasSecondCluster": "the watchdog of core/replica reports that trouble",
	"core/replica/membership.SecondClusterText":     "that trouble and a refused start have the same text",
	"core/replica/peer.Caller":                      "core/replica/membership asks the caller of an empty member",
	"core/replica/peer.Caller.At":                   "see Caller",
	"core/replica/peer.Caller.Cluster":              "see Caller",
	"core/replica/peer.Caller.Member":               "see Caller",
	"core/replica/peer.Port.LastCaller":             "see Caller",
	"core/replica/peer.Port.NoteCallers":            "see Caller",
	"core/replica/peer.Port.AcceptEarly":            "core/replica/membership opens the port while it asks the other members",

	"core/tree.IsAnonymousKeyClient":             "core and core/admit recognize that client as the tree does",
	"core/tree.Without":                          "core and core/admit drop an identity of that client",
	"core/tree.NearestACL":                       "core/internal/fsm needs it for each event of an etcd watcher",
	"core/tree.ImageBytes":                       "core limits a reply by the memory that snapshots keep",
	"core/tree.TakeDroppedACLBytes":              "core/internal/fsm keeps the ACLs of changes, and must count them",
	"core/feed.AppendWith":                       "core/internal/fsm counts those ACLs toward the size of the window",
	"adapters/http.WriteOptions.AllowNewReaders": "the server's implementation of Subtrees reads this field of a request",
}

// releasedNames is the number of names in testdata/own-use-names.txt. That file describes release 0.9.0, and grows only
// with a release.
const releasedNames = 2127

// Every later release must keep an importable name, even if only Grove is meant to use it.
func TestNewNamesForOwnUseHaveAReason(t *testing.T) {
	released, exported := readReleasedNames(t), namesForOwnUse(t)
	for _, name := range exported {
		if !released[name] && strings.TrimSpace(addedNames[name]) == "" {
			t.Errorf("%s is a new importable name: unexport it, move it to an internal package, or give a reason in addedNames", name)
		}
	}
	for name := range addedNames {
		if released[name] || !slices.Contains(exported, name) {
			t.Errorf("addedNames lists %s, which is not a new importable name", name)
		}
	}
}

// readReleasedNames reads a file in which each line has a package and some of its names.
func readReleasedNames(t *testing.T) map[string]bool {
	t.Helper()
	text, err := os.ReadFile("testdata/own-use-names.txt")
	if err != nil {
		t.Fatal(err)
	}
	released := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		path, names, _ := strings.Cut(line, " ")
		for name := range strings.FieldsSeq(names) {
			released[path+"."+name] = true
		}
	}
	if len(released) != releasedNames {
		t.Errorf("own-use-names.txt has %d names, want %d: new names belong in addedNames", len(released), releasedNames)
	}
	return released
}

// namesForOwnUse returns the exported names of the importable packages outside publicAPI, for all systems and build tags.
func namesForOwnUse(t *testing.T) (names []string) {
	t.Helper()
	for _, p := range list(t) {
		path, _ := room(p.ImportPath)
		if name, _ := packageComment(t, p); !importable(path, name) || slices.Contains(publicAPI, path) {
			continue
		}
		for _, name := range exportedNames(t, p.Dir) {
			names = append(names, path+"."+name)
		}
	}
	return names
}

// exportedNames returns the sorted names in the documentation of a package. Fields and methods have the form Type.Name.
func exportedNames(t *testing.T, dir string) (names []string) {
	t.Helper()
	p := readDocumentation(t, dir)
	values, funcs := slices.Concat(p.Consts, p.Vars), p.Funcs
	for _, typ := range p.Types {
		names = append(names, typ.Name)
		values, funcs = slices.Concat(values, typ.Consts, typ.Vars), slices.Concat(funcs, typ.Funcs)
		for _, member := range membersOf(typ) {
			names = append(names, typ.Name+"."+member)
		}
	}
	for _, value := range values {
		names = append(names, value.Names...)
	}
	for _, f := range funcs {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !ast.IsExported(name) })
}

// membersOf returns the methods, the fields and the embedded types of a type.
func membersOf(typ *doc.Type) (names []string) {
	for _, method := range typ.Methods {
		names = append(names, method.Name)
	}
	ast.Inspect(typ.Decl.Specs[0].(*ast.TypeSpec).Type, func(node ast.Node) bool {
		if field, ok := node.(*ast.Field); ok {
			if len(field.Names) == 0 {
				names = append(names, receiverName(field.Type))
			}
			for _, name := range field.Names {
				names = append(names, name.Name)
			}
		}
		_, isSignature := node.(*ast.FuncType)
		return !isSignature
	})
	return names
}

func readDocumentation(t *testing.T, dir string) *doc.Package {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var files []*ast.File
	positions := token.NewFileSet()
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), ".go") || strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(positions, filepath.Join(dir, entry.Name()), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	p, err := doc.NewFromFiles(positions, files, dir)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestExportedNamesAreFound(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"values.go":    "const A, a = 1, 2; const K Kind = 0; var V int; type Kind int; func f() {}",
		"struct.go":    "type S[T any] struct{ X, y T; *sync.Mutex; inner }; func New() *S[int]; func (*S[T]) M(); func (S[T]) m()",
		"inner.go":     "type inner struct{}; func (inner) Promoted(); type other int; func (other) Hidden()",
		"interface.go": "type I interface{ Do(Arg int) error }",
		"p_windows.go": "func Windows() {}",
		"p_test.go":    "func Helper() {}",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("package p; "+text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const want = "A I I.Do K Kind New S S.M S.Mutex S.Promoted S.X V Windows"
	if got := strings.Join(exportedNames(t, dir), " "); got != want {
		t.Errorf("found %s, want %s", got, want)
	}
}

// packageComment returns the name of a package, and its comment as one line. Both are empty if it has only tests.
func packageComment(t *testing.T, p pkg) (name, comment string) {
	t.Helper()
	var words []string
	for _, file := range p.GoFiles {
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, file), nil, parser.ParseComments|parser.PackageClauseOnly)
		if err != nil {
			t.Fatal(err)
		}
		name, words = f.Name.Name, append(words, strings.Fields(f.Doc.Text())...)
	}
	return name, strings.Join(words, " ")
}
