//go:build upgrade

package upgrade

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/checks/promised"
)

// The server takes the configuration file of the release, which has every key, and each key as an environment variable.
func TestConfiguration(t *testing.T) {
	release, today := programs(t)
	keys := 0
	for name, value := range flags(release.help(t, "serve")) {
		if key := strings.TrimPrefix(name, "--"); strings.Contains(key, ".") && value != unset {
			t.Setenv("GROVE_"+strings.ToUpper(strings.ReplaceAll(key, ".", "__")), value)
			keys++
		}
	}
	if keys < 30 {
		t.Errorf("the release has only %d settings with a default: the test reads the help text wrongly", keys)
	}
	newServer(t, "n1").start(today, "--config="+filepath.Join(release.source, "koanf.yaml"))
}

// Frontends that were built from the examples of the release work with this server.
func TestFrontends(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	must(t, release.build(nil, "", "./examples/frontend-lines", "./examples/frontend-redis"))
	s := newServer(t, "n1", "--nats.enabled=false")
	lines, redis := s.reserve(), s.reserve()
	s.start(today, fmt.Sprintf(`--frontends=[{name: lines, command: %q, config: {listen: %q}, grant: [read, write]}, `+
		`{name: redis, command: %q, config: {listen: %q}, grant: [feed, read, write]}]`,
		release.program("frontend-lines"), lines, release.program("frontend-redis"), redis))
	converse(t, lines, "SET /greeting Hello\n", "OK\n", "GET /greeting\n", "VALUE Hello\n")
	converse(t, redis, "GET greeting\r\n", "$5\r\nHello\r\n", "MULTI\r\nINCR count\r\nINCR count\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:2\r\n")

	for _, frontend := range []struct{ name, settings, program string }{
		{"lines", `{"listen": "127.0.0.1:0"}`, release.program("frontend-lines")},
		{"redis", `{"listen": "127.0.0.1:0"}`, release.program("frontend-redis")},
		{"nats", `{"listen": "127.0.0.1:0", "store_dir": "nats"}`, release.grove() + " frontend nats"},
		{"python", `{"listen": "127.0.0.1:0"}`, ""},
	} {
		t.Run(frontend.name, func(t *testing.T) {
			t.Parallel()
			if frontend.name == "python" {
				frontend.program = python(t, release.source)
			}
			conform(t, today, frontend.settings, frontend.program)
		})
	}
}

// converse sends texts to a server and compares its replies.
func converse(t *testing.T, address string, texts ...string) {
	t.Helper()
	var conn net.Conn
	eventually(t, address+" accepts connections", func() bool {
		c, err := net.Dial("tcp", address)
		conn = c
		return err == nil
	})
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	replies := bufio.NewReader(conn)
	for i := 0; i < len(texts); i += 2 {
		got := make([]byte, len(texts[i+1]))
		_, err := fmt.Fprint(conn, texts[i])
		if err == nil {
			_, err = io.ReadFull(replies, got)
		}
		if err != nil || string(got) != texts[i+1] {
			t.Fatalf("%s answers %q to %q, want %q: %v", address, got, texts[i], texts[i+1], err)
		}
	}
}

// Validators of the release answer the requests of this version as its own validators do: the modules that the release kept,
// and those that its libraries make in all languages.
func TestValidators(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	testValidators(t, today, release.source, "^(TestVectors|TestThroughTheHost)$")
}

// testValidators runs tests of sdk/guest with the modules and libraries of another folder.
func testValidators(t *testing.T, today *version, source, tests string) {
	t.Helper()
	program := filepath.Join(t.TempDir(), "guest.test")
	run(t, today.source, "go", "test", "-c", "-tags", "slow", "-o", program, "./sdk/guest")
	out := run(t, filepath.Join(source, "sdk", "guest"), "env", "GROVE_GUESTS=require", program, "-test.v", "-test.run", tests)
	for _, language := range []string{"go", "rust", "assemblyscript", "c"} {
		if !strings.Contains(out, "--- PASS: TestVectors/"+language+" ") {
			t.Fatalf("no module was compiled from %s:\n%s", language, out)
		}
	}
}

// Programs that were written with the packages and libraries of the release are built again with those of this version. They
// compile, pass their tests, and work with this server.
func TestSources(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	const grove, programs = module, "example.com/programs"
	dir := t.TempDir()
	for _, part := range []struct {
		from *version
		name string
	}{
		{release, "examples"}, {release, "sdk/guest/testdata"},
		{today, "sdk/guest/c"}, {today, "sdk/guest/rust"}, {today, "sdk/guest/assemblyscript"}, {today, "sdk/plugin/python"},
	} {
		if err := os.CopyFS(filepath.Join(dir, part.name), os.DirFS(filepath.Join(part.from.source, part.name))); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.RemoveAll(filepath.Join(dir, "examples", "benchmark")); err != nil { // a module that does not use Grove's packages
		t.Fatal(err)
	}
	removeUnpromisedTests(t, filepath.Join(dir, "examples"))
	source, err := filepath.Abs(today.source)
	if err != nil {
		t.Fatal(err)
	}
	run(t, dir, "cp", filepath.Join(source, "go.mod"), filepath.Join(source, "go.sum"), ".")
	run(t, dir, "go", "mod", "edit", "-module", programs, "-require", grove+"@v0.0.0", "-replace", grove+"="+source)
	run(t, dir, "sh", "-c", "grep -rl "+grove+"/examples/ --include=*.go . | xargs sed -i s#"+grove+"/examples/#"+programs+"/examples/#")
	run(t, dir, "go", "vet", "-tags", "slow", "./...")
	run(t, dir, "redis-cli", "--version") // without it, an example leaves out a test
	run(t, dir, "go", "test", "-tags", "slow", "./...")
	testValidators(t, today, dir, "^TestVectors$")
	conform(t, today, `{"listen": "127.0.0.1:0"}`, python(t, dir))
}

// removeUnpromisedTests deletes the tests of each example whose tests import a package that is not promised.
func removeUnpromisedTests(t *testing.T, examples string) {
	t.Helper()
	imported := regexp.MustCompile(`"` + regexp.QuoteMeta(module) + `/([\w/]+)"`)
	folders, err := filepath.Glob(filepath.Join(examples, "*"))
	must(t, err)
	for _, folder := range folders {
		tests, err := filepath.Glob(filepath.Join(folder, "*_test.go"))
		must(t, err)
		unpromised := slices.ContainsFunc(tests, func(test string) bool {
			text, err := os.ReadFile(test)
			must(t, err)
			return slices.ContainsFunc(imported.FindAllStringSubmatch(string(text), -1), func(found []string) bool {
				return !slices.Contains(promised.Packages, found[1]) && !strings.HasPrefix(found[1], "examples/")
			})
		})
		for _, test := range tests {
			if unpromised {
				must(t, os.Remove(test))
			}
		}
	}
}

// python is the example of a frontend in Python.
func python(t *testing.T, source string) string {
	t.Helper()
	run(t, source, "/usr/bin/python3", "-c", "import grpc") // of python3-grpcio
	return "/usr/bin/python3 " + filepath.Join(source, "examples", "frontend-python", "frontend.py")
}

// conform has this version check a frontend.
func conform(t *testing.T, today *version, settings, program string) {
	t.Helper()
	run(t, t.TempDir(), today.grove(), append([]string{"frontend", "conform", "--settings", settings}, strings.Fields(program)...)...)
}

// run runs a program and gives what it prints.
func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), name, args...)
	command.Dir = dir
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}
