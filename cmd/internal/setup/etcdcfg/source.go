package etcdcfg

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// An entry is one setting in a file or on the command line.
type entry struct {
	where string // etcd.yml:12, or -D
	key   string // as it is written
	flag  string // the name of etcd's flag; "" if etcd does not read the entry
	value string

	ignored    string // why etcd does not read it
	needsShell bool   // the value has a $ or a backquote that only a shell can replace
}

// errorf returns an error that begins with the place and the key.
func (e *entry) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %s: %s", e.where, e.key, sprintf(format, args...))
}

var (
	zooKeeperOrKeeper = regexp.MustCompile(`(?m)^\s*(dataDir[\s=:]|keeper_server:)|\A\s*<`)
	// variable also matches in a comment, because Debian's file has nothing else.
	variable = regexp.MustCompile(`\b(ETCD_[A-Z0-9_]+|DAEMON_ARGS)[ \t\x{A0}]*=`)
	yamlKey  = regexp.MustCompile(`(?mi)(^|[{,])[ \t\x{A0}]*["']?(name|(data|wal)-dir|(listen|advertise|initial|discovery|log|max|auto|` +
		`enable|quota|snapshot|election|heartbeat|auth)-[a-z-]+|(client|peer)-transport-security)["']?[ \t\x{A0}]*:`)
	// wrapper matches a Kubernetes manifest or a systemd unit.
	wrapper = regexp.MustCompile(`(?m)^(apiVersion:|\[Service\])`)
)

// Recognizes reports whether the contents of a file are meant for etcd, even if they have mistakes or another encoding.
func Recognizes(data []byte) bool {
	text, err := textfile.Decode("", data)
	if err != nil {
		text = strings.ReplaceAll(string(data), "\x00", "")
	}
	if zooKeeperOrKeeper.MatchString(text) {
		return false
	}
	return variable.MatchString(text) || yamlKey.MatchString(text) || wrapper.MatchString(text) && strings.Contains(text, "etcd")
}

// parse returns the entries of a file, and then those of flags, which are NAME=VALUE.
func parse(name string, data []byte, flags []string) ([]*entry, error) {
	text, err := textfile.Decode(name, data)
	if err != nil {
		return nil, err
	}
	if wrapper.MatchString(text) {
		return nil, fmt.Errorf(`%s is a manifest or a unit, and no configuration of etcd: import the file that it names, `+
			`or one with its ETCD_* variables and its flags as DAEMON_ARGS="--name a …"`, name)
	}
	parseText := parseVariables
	if yamlKey.MatchString(text) && !hasAssignment(text) {
		parseText = parseYAML
	}
	entries, err := parseText(filepath.Base(name), text)
	for _, flag := range flags {
		key, value, _ := strings.Cut(flag, "=")
		entries = append(entries, &entry{where: "-D", key: key, flag: strings.TrimLeft(key, "-"), value: value})
	}
	for _, e := range entries {
		e.flag = strings.TrimPrefix(e.flag, "experimental-") // which these flags lost in etcd 3.6
	}
	return entries, err
}

func hasAssignment(text string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool { return assignment.MatchString(textfile.Trim(line)) })
}
