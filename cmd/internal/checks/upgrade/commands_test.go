//go:build upgrade

package upgrade

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// samples has a value for each flag that has no default, and refuses unset.
var samples = map[string]string{
	"--ttl": "1", "-t": "1", "--data": "1", "--nodes": "1", "--max-bytes": "1", "--max-nodes": "1", "--weight": "1",
	"--keep-old": "1h", "--total": "1", "--above": "1", "--plan": "1-0123456789abcdef0123456789abcdef",
}

// Every command of the release is there with all its flags, and the flags have the same defaults.
func TestCommandsAndFlags(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	releaseGlobal, todayGlobal := release.globalFlags(t), today.globalFlags(t)
	commands := 0
	for command, text := range release.commands(t) {
		commands++
		long, short, before := slices.Clone(command), slices.Clone(command), flags(releaseGlobal(text)+text)
		for name, value := range before {
			switch {
			case value == "[]": // an empty map, which a user cannot type
				value = "key=value"
			case name == "--identity" && command[0] == "user": // elsewhere it is a switch or a file
				value = "x509:CN=ann"
			case name == "--as" && value == "yours": // the help describes this default in words
				value = "sasl:ann"
			case name == "--scan-timeout": // likewise: "5s, or 1m with --dry-run"
				value, _, _ = strings.Cut(value, ",")
			case value == unset && samples[name] != "":
				value = samples[name]
			}
			if strings.HasPrefix(name, "--") {
				long = append(long, name+"="+value)
			} else {
				short = append(short, name+"="+value)
			}
		}
		if len(short) > len(command) { // some flags may be given only once
			today.help(t, short...)
		}
		now := today.help(t, long...) // refuses a flag that it does not know, or whose value has another form
		after := flags(todayGlobal(now) + now)
		if before["--timeout"] != "" && after["--timeout"] == "" {
			t.Errorf("grove %s: the test does not find the global flags", strings.Join(command, " "))
		}
		for name, value := range after {
			if was, ok := before[name]; ok && was != value {
				differs(t, "grove %s: the default of %s is %q, and was %q", strings.Join(command, " "), name, value, was)
			}
		}
	}
	if commands < 50 {
		t.Errorf("the release has only %d commands: the test reads the help texts wrongly", commands)
	}
}

// Every command line in the manual and the help texts of the release is one that this version accepts. The commands have no
// network, so most of them fail; but none may fail because it was called wrongly, unless the release refuses it too.
func TestCommandLines(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	lines := append(release.examples(t), release.documented(t)...)
	if len(lines) < 50 {
		t.Errorf("the release has only %d command lines: the test does not find them", len(lines))
	}
	const wrapper = `
grove() {
	case " $* " in *" serve "*|*" soak "*|*" trace "*) set -- "$@" --help ;; esac
	timeout 20 "$GROVE" --timeout=1s "$@" 2>errors >/dev/null </dev/null
	[ $? = 2 ] || return 0
	timeout 20 "$RELEASE" --timeout=1s "$@" >/dev/null 2>&1 </dev/null
	[ $? = 2 ] || echo "grove $*: refused with $(tr '\n' ' ' <errors | sed 's/ $//')" >&3
}
command_not_found_handle() { :; } # the user's own programs
ssh() { :; }
SOURCE=. NOW=2026-01-01T00:00:00Z MEMBERS=n1=127.0.0.1:2888 i=1
`
	shell := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--net", "bash", "-c", "exec 3>&1\n"+wrapper+strings.Join(lines, "\n")+"\nwait\necho done >&3")
	shell.Dir, shell.Env = t.TempDir(), append(os.Environ(), "GROVE="+today.grove(), "RELEASE="+release.grove())
	createRedirected(t, shell.Dir, lines)
	out, err := shell.CombinedOutput()
	refused, done := strings.CutSuffix(string(out), "done\n")
	if err != nil || !done {
		t.Fatalf("the shell has failed: %v\n%s", err, out)
	}
	for line := range strings.Lines(refused) {
		differs(t, "%s", strings.TrimSpace(line))
	}
}

var redirection = regexp.MustCompile(` [<>] *(\w[\w./-]*)`)

// createRedirected creates the files that command lines read or write. Without them the shell would not run those commands.
func createRedirected(t *testing.T, dir string, lines []string) {
	t.Helper()
	for _, m := range redirection.FindAllStringSubmatch(strings.Join(lines, "\n"), -1) {
		file := filepath.Join(dir, m[1])
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
}

// help is what a command prints with --help.
func (v *version) help(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), v.grove(), append(args, "--help")...).CombinedOutput()
	if err != nil {
		t.Errorf("%s: grove %s --help: %v\n%s", v.name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// globalFlags returns a function that gives the global flags that a help text leaves to their help topic.
func (v *version) globalFlags(t *testing.T) func(help string) string {
	topic := sync.OnceValue(func() string { return v.help(t, "flags") })
	return func(help string) string {
		if !strings.Contains(help, "'grove help flags'") {
			return ""
		}
		return topic()
	}
}

var (
	section  = regexp.MustCompile(`(?m)^(\S.*):\n((?:  .*\n)+)`)
	flagLine = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w.-]+)(?:[ \[].*?)?(?:\(default (.+)\))?$`)
)

// commands gives the help text of every command.
func (v *version) commands(t *testing.T, command ...string) func(yield func([]string, string) bool) {
	return func(yield func([]string, string) bool) {
		text := v.help(t, command...)
		if !yield(command, text) {
			return
		}
		_, lists, _ := strings.Cut(text, "\nUsage:\n")
		for _, m := range section.FindAllStringSubmatch(lists, -1) {
			if slices.Contains([]string{"Aliases", "Examples", "Flags", "Global Flags"}, m[1]) {
				continue // every other section lists commands
			}
			for line := range strings.Lines(m[2]) {
				for inner, text := range v.commands(t, append(slices.Clone(command), strings.Fields(line)[0])...) {
					if !yield(inner, text) {
						return
					}
				}
			}
		}
	}
}

// unset is the value of a flag without a default. Texts, numbers, durations and switches accept it.
const unset = "0"

// flags gives the flags of a help text, the short ones too, with their defaults.
func flags(help string) map[string]string {
	all := make(map[string]string)
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		value := strings.Trim(m[3], `"`)
		if value == "" {
			value = unset
		}
		all[m[2]] = value
		if m[1] != "" {
			all[m[1]] = value
		}
	}
	delete(all, "--help")
	delete(all, "-h")
	return all
}

// examples are the command lines in the help texts.
func (v *version) examples(t *testing.T) (lines []string) {
	for _, text := range v.commands(t) {
		_, examples, _ := strings.Cut(text, "\nExamples:\n")
		examples, _, _ = strings.Cut(examples, "\n\n")
		lines = append(lines, typed(examples)...)
	}
	return lines
}

// documented are the command lines in the Markdown files of the source.
func (v *version) documented(t *testing.T) (lines []string) {
	t.Helper()
	err := filepath.WalkDir(v.source, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		text, err := os.ReadFile(path)
		for i, part := range strings.Split(string(text), "\n```") {
			if i%2 == 1 { // in a block
				part = strings.ReplaceAll(part, "\n", "\n    ")
			}
			lines = append(lines, typed(part)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

var line = regexp.MustCompile(`(?m)^(?:    |  )(?:\$ )? *(grove [^\n\\]*(?:\\\n[^\n\\]*)*)$`)

// notForTheShell matches the start of a here-document, whose text a line lacks, and the alternatives in a synopsis like get|set.
var notForTheShell = regexp.MustCompile(` <<'?[A-Z]+'?|(\|[a-z]+)+$`)

func typed(text string) (lines []string) {
	for _, m := range line.FindAllStringSubmatch(text, -1) {
		lines = append(lines, notForTheShell.ReplaceAllString(m[1], ""))
	}
	return lines
}
