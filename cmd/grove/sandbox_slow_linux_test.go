//go:build slow

package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// probe is a frontend that first tries the lines of the file NAME/tries, and prints those that have worked.
const probe = `while read -r try; do
	if (eval "$try") >/dev/null 2>&1; then worked="$worked [$try]"; fi
done <$1/tries
echo "$1 can:$worked." >&2
exec grove-writing`

// addProbe returns the entry of a probe.
func (s *reloadable) addProbe(name, more string, tries ...string) string {
	s.must(os.MkdirAll(s.path(name), 0o700))
	s.write(name+"/run", probe)
	s.write(name+"/tries", strings.Join(tries, "\n")+"\n")
	return fmt.Sprintf("{name: %s, command: bash, args: [%[1]s/run, %[1]s], grant: [write], config: {path: /%[1]s}, %s}", name, more)
}

func TestAFrontendGetsNothingOfItsMember(t *testing.T) {
	s := newReloadable(t)
	s.write("users", "bob:secret\n")
	s.write("own.conf", "")
	confined := s.addProbe("guest", "", "cat own.conf", "touch guest/new $TMPDIR/new",
		"cat koanf.yaml", "cat users", "cat audit.log", "touch grove-data/new", "cat reload-*.token", "echo >>friend/run",
		"touch $TMPDIR/../new",
		"kill -0 $PPID", "cat /proc/$PPID/environ", "grep -q hidden /proc/$PPID/cmdline")
	trusted := s.addProbe("friend", "trusted: true", "cat users")
	s.write("koanf.yaml", "sasl: {users_file: users}\nlog: {audit: audit.log}\nfrontends: ["+confined+", "+trusted+"]")
	s.start("--nats.enabled=false", "--sasl.users", "ann:hidden")
	if got := s.await(0, `guest can:(.*)\.`); got != " [cat own.conf] [touch guest/new $TMPDIR/new]" {
		t.Errorf("the frontend can: %s", got)
	}
	if got := s.await(0, `friend can:(.*)\.`); got != " [cat users]" {
		t.Errorf("the trusted frontend can: %s", got)
	}
	if !s.proves("sasl", "ann:hidden", "sasl") {
		t.Error("the hidden flag has lost its value")
	}
}

func TestAFrontendCannotUseAPortWithoutLogin(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "")
	s.start("--nats.enabled=false")
	connect := "echo >/dev/tcp/" + strings.Replace(s.address("ZooKeeper clients"), ":", "/", 1)
	s.write("koanf.yaml", "frontends: ["+s.addProbe("guest", "", connect)+", "+s.addProbe("friend", "trusted: true", connect)+"]")
	s.must(s.cmd.Process.Signal(syscall.SIGHUP))
	if guest, friend := s.await(0, `guest can:(.*)\.`), s.await(0, `friend can:(.*)\.`); guest != "" || friend == "" {
		t.Errorf("the frontend can %q, and the trusted frontend %q", guest, friend)
	}
}

func TestAFrontendLosesAFileThatAReloadNames(t *testing.T) {
	s := newReloadable(t)
	s.write("users", "bob:secret\n")
	frontends := "frontends: [" + s.addProbe("guest", "", "cat users") + "]\n"
	s.write("koanf.yaml", frontends)
	s.start("--nats.enabled=false")
	s.await(0, `guest can: \[cat users\]`)
	s.write("koanf.yaml", frontends+"sasl: {users_file: users}")
	s.await(0, "Ctrl-C")
	s.must(s.cmd.Process.Signal(syscall.SIGHUP))
	s.await(0, "users now belongs to the member")
	s.await(0, `guest can:\.`)
}
