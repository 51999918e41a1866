package lint

import (
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/checks/promised"
)

// publicAPI lists the importable packages whose comments need no warning.
var publicAPI = slices.Concat(promised.Packages, []string{
	"sdk/abi", "sdk/digest", "sdk/plugin/pluginpb", "sdk/simtest", "sdk/usage", "sdk/wire", "core", "plugins",
	"adapters/zookeeper", "adapters/zookeeper/kerberos", "adapters/zookeeper/sasl", "adapters/etcd", "adapters/etcd/snapshot",
})

// ownUse follows the name in the first sentence of every other importable package. Lists show only that sentence.
const ownUse = ", which is for Grove's own use, "

// whyImportable matches the sentence that says why such a package is not internal.
var whyImportable = regexp.MustCompile(`This package is importable only so that ` +
	`(programs for earlier releases keep working|(adapters and commands|the client and the core) can share it|[\w ]+ can use it)\.`)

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

// People copy the examples with their tests, and the copies must compile with the next release.
func TestExamplesImportOnlyPromisedPackages(t *testing.T) {
	for _, p := range list(t) {
		name, _ := room(p.ImportPath)
		if !fits(name, []string{"examples/..."}) {
			continue
		}
		for _, path := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			target, ours := room(path)
			if ours && !fits(target, []string{"examples/..."}) && !slices.Contains(promised.Packages, target) {
				t.Errorf("%s or its tests import %s, which is no promised package", name, target)
			}
		}
	}
}

// importable reports whether another module can import the package with that path and name.
func importable(path, name string) bool {
	return name != "" && name != "main" && !slices.Contains(strings.Split(path, "/"), "internal")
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
