//go:build upgrade

package upgrade

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/core"
)

var (
	sourceOfRelease = flag.String("release", "", "`FOLDER` with the source of the last release")
	levelOfRelease  = flag.Int("level", 0, "the newest feature `LEVEL` that the release supports")
	smallModule     = flag.Bool("small-module", false, "let TestDataFolder store a validator in C, which compiles faster than one in Go")
)

// differs reports a difference from the release, unless testdata/accepted_differences.txt has that message as a line.
func differs(t *testing.T, format string, args ...any) {
	t.Helper()
	accepted, err := os.ReadFile(filepath.Join("testdata", "accepted_differences.txt"))
	must(t, err)
	if message := fmt.Sprintf(format, args...); !strings.Contains(string(accepted), "\n"+message+"\n") {
		t.Error(message)
	}
}

var sourceOfToday = filepath.Join("..", "..", "..", "..")

// version is the source of Grove at one commit, and the programs that were built from it.
type version struct {
	name   string // for messages
	source string
	bin    string // folder of the programs
	flags  []string
}

// program is the path of a program.
func (v *version) program(name string) string { return filepath.Join(v.bin, name) }

// restoreCommand returns the arguments of a restore that leaves the leases valid.
func restoreCommand(args ...string) []string {
	return append([]string{"backup", "restore", "--keep-leases"}, args...)
}

// grove is the program that most tests need.
func (v *version) grove() string { return v.program("grove") }

// smallValidator returns the path of a module that a server compiles quickly.
func (v *version) smallValidator() string {
	return filepath.Join(v.source, "sdk", "guest", "testdata", "probe.c.wasm")
}

// build runs go build. With an empty name every program has the name of its package.
func (v *version) build(environment []string, name string, args ...string) error {
	build := exec.Command("go", append([]string{"build", "-buildvcs=false", "-o", v.bin + "/" + name}, args...)...)
	build.Dir, build.Env, build.Stderr = v.source, append(os.Environ(), environment...), os.Stderr
	return errors.Join(os.MkdirAll(v.bin, 0o755), build.Run())
}

// built is the folder with the programs of this version. TestMain deletes it.
var built string

func TestMain(m *testing.M) {
	flag.Parse()
	if skip := flag.Lookup("test.skip").Value; *levelOfRelease == core.FeatureLevel { // there is no upgrade to confirm
		if err := skip.Set(strings.TrimPrefix(skip.String()+"|^TestConfirmedUpgrade$", "|")); err != nil {
			log.Fatal(err)
		}
	}
	status := m.Run()
	if built != "" {
		_ = os.RemoveAll(built) // a temporary folder
	}
	os.Exit(status)
}

var commonFlags = []string{"--cluster.compare=100ms", "--listen.http=127.0.0.1:0"}

// buildToday builds this version once for all tests, unless the variable GROVE names its program.
var buildToday = sync.OnceValues(func() (today *version, err error) {
	if built, err = os.MkdirTemp("", "grove-upgrade-*"); err != nil {
		return nil, err
	}
	today = &version{name: "this version", source: sourceOfToday, bin: built, flags: commonFlags}
	if program := os.Getenv("GROVE"); program != "" {
		return today, os.Symlink(program, today.grove())
	}
	return today, today.build(nil, "", "./cmd/grove")
})

func thisVersion(t *testing.T) *version {
	t.Helper()
	today, err := buildToday()
	if err != nil {
		t.Fatal("build: ", err)
	}
	return today
}

// buildRelease builds the programs of the release once for all tests. They stay beside its source.
var buildRelease = sync.OnceValues(func() (*version, error) {
	if *sourceOfRelease == "" || *levelOfRelease == 0 {
		return nil, errors.New("this test needs the flags -release and -level: run .ci/upgrade")
	}
	source, err := filepath.Abs(*sourceOfRelease)
	if err != nil {
		return nil, err
	}
	release := &version{name: "the release", source: source, bin: filepath.Join(source, "bin"), flags: commonFlags}
	return release, errors.Join(
		release.build(nil, "", "./cmd/grove", "./examples/nats-worker"),
		release.build([]string{"GOOS=wasip1", "GOARCH=wasm"}, "size.wasm", "-buildmode=c-shared", "./examples/validators/size"))
})

// programs gives both versions.
func programs(t *testing.T) (release, today *version) {
	t.Helper()
	release, err := buildRelease()
	if err != nil {
		t.Fatal("build: ", err)
	}
	return release, thisVersion(t)
}
