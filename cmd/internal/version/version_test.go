package version

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

const root = "../../../"

var rewrite = flag.Bool("rewrite", false, "copy the version to the manifests")

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(root + file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func parse(t *testing.T, number string) []int {
	t.Helper()
	n := make([]int, 3)
	if _, err := fmt.Sscanf(number+"\n", "%d.%d.%d\n", &n[0], &n[1], &n[2]); err != nil {
		t.Fatalf("%q is not MAJOR.MINOR.PATCH: %v", number, err)
	}
	return n
}

func TestNumberIsAboveTheLastRelease(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(read(t, ".ci/releases")), "\n")
	last := strings.Fields(lines[len(lines)-1])[1]
	if slices.Compare(parse(t, Number), parse(t, last)) <= 0 {
		t.Errorf("Number is %s, but .ci/releases ends with %s: raise Number", Number, last)
	}
}

// Helm, pip, npm and Maven install from one directory of a clone, so each manifest needs a copy of the number.
func TestManifestsHaveTheNumber(t *testing.T) {
	// The Python packages were released as 1.0 and 1.1. With the epoch 1, pip sorts this version above those versions.
	const python = `"1!` + Number + `"`
	const maven = Number + "</version>"
	type manifest struct{ file, key, value string }
	manifests := []manifest{
		{"examples/kubernetes/Chart.yaml", "version: ", Number},
		{"examples/kubernetes/Chart.yaml", "appVersion: ", `"` + Number + `"`},
		{"examples/python/pyzookeeper/pyproject.toml", "version = ", python},
		{"sdk/mirror/python/pyproject.toml", "version = ", python},
		{"sdk/plugin/python/pyproject.toml", "version = ", python},
		{"sdk/mirror/javascript/package.json", `  "version": `, `"` + Number + `",`},
		{"sdk/java/pom.xml", "  <version>", maven},
		{"cmd/grove/manual/mirror.md", "  <version>", maven},
		{"cmd/grove/manual/spring.md", "      <version>", maven},
	}
	modules, _ := filepath.Glob(root + "sdk/java/*/pom.xml") // the pattern is valid
	for _, module := range modules {
		manifests = append(manifests, manifest{strings.TrimPrefix(filepath.ToSlash(module), root), "    <version>", maven})
	}
	for _, m := range manifests {
		line, text, want := regexp.MustCompile(`(?m)^`+m.key+`\S+`), read(t, m.file), m.key+m.value
		if *rewrite {
			text = line.ReplaceAllLiteralString(text, want)
			if err := os.WriteFile(root+m.file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := line.FindString(text); got != want {
			t.Errorf("%s has %q, want %q: run go generate ./cmd/internal/version", m.file, got, want)
		}
	}
}

func TestBuildNamesItsCommit(t *testing.T) {
	commit := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}
	for want, info := range map[string]debug.BuildInfo{
		"":                                {Main: debug.Module{Version: "(devel)"}},
		" commit ba9876543210":            {Main: debug.Module{Version: "v0.0.0-20260101000000-ba9876543210"}},
		" commit 0123456789ab":            {Settings: []debug.BuildSetting{commit, {Key: "vcs.modified", Value: "false"}}},
		" commit 0123456789ab (modified)": {Settings: []debug.BuildSetting{commit, {Key: "vcs.modified", Value: "true"}}},
	} {
		want = fmt.Sprintf("grove v%s %s %s/%s%s", Number, runtime.Version(), runtime.GOOS, runtime.GOARCH, want)
		if got := describe(&info).String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
