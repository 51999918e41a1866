package etcdcfg

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
)

// Options adds to the file what only the operator knows.
type Options struct {
	Flags      []string // of etcd, as NAME=VALUE; they override the file
	PortOffset int      // is added to each port of etcd, so that Grove can run beside it
	PEMBase    string   // how the name of a new certificate file begins; "" if the caller writes no files
}

// translation holds the state of one call of Translate.
type translation struct {
	Options
	entries []*entry
	byFlag  map[string]*entry // the entries that count

	members []member // of initial-cluster, sorted by name
	own     int      // index of this member in members
	ports   []int    // that the settings have taken so far

	out  imported.Config
	used map[*entry]bool   // entries that are behind a setting
	why  map[*entry]string // notes
	err  error             // the first one
}

// Translate returns the configuration in data, the contents of the file name, with Grove's keys. It returns an error for a
// value that it needs and cannot read, for a cluster whose members it cannot tell, and for TLS that Grove cannot give.
func Translate(name string, data []byte, options Options) (*imported.Config, error) {
	entries, err := parse(name, data, options.Flags)
	if err != nil {
		return nil, err
	}
	t := &translation{
		Options: options, entries: entries, byFlag: map[string]*entry{}, out: imported.Config{Source: filepath.Base(name)},
		used: map[*entry]bool{}, why: map[*entry]string{},
	}
	for _, e := range entries {
		t.byFlag[e.flag] = e
	}
	for _, part := range []func(){t.checkKind, t.node, t.folder, t.cluster, t.clients, t.localPorts, t.limits, t.log} {
		part()
		if t.err != nil {
			return nil, t.err
		}
	}
	t.set("nats.enabled", false, nil)
	t.noteAll()
	return &t.out, nil
}

// checkKind refuses a file that does not describe a member.
func (t *translation) checkKind() {
	if e := t.get("config-file"); e != nil {
		t.fail(e.errorf("etcd ignores all other variables and flags: import %s", e.value))
	}
	if e := t.get("proxy"); e != nil && e.value != "off" && e.value != "false" {
		t.fail(e.errorf("this etcd is a proxy: import the configuration of a member"))
	}
}

// get returns the entry that counts for a flag, or nil. As for etcd, an empty value is no value.
func (t *translation) get(flag string) *entry {
	e := t.byFlag[flag]
	if e == nil || e.value == "" {
		return nil
	}
	if e.needsShell {
		t.fail(e.errorf("only a shell knows this value: give it with -D %s=VALUE", flag))
	}
	return e
}

func (t *translation) fail(err error) { t.err = cmp.Or(t.err, err) }

// set adds a setting that comes from an entry, which may be nil.
func (t *translation) set(key string, value any, from *entry) {
	setting := imported.Setting{Key: key, Value: value}
	if from != nil {
		setting.From, t.used[from] = from.key, true
	}
	t.out.Settings = append(t.out.Settings, setting)
}

// note adds to what the import says about an entry. With nil, the note is about the whole file.
func (t *translation) note(e *entry, format string, args ...any) {
	text := sprintf(format, args...)
	switch {
	case e == nil:
		t.out.Notes = append(t.out.Notes, imported.Note{Where: t.out.Source, Text: text})
	case t.why[e] == "":
		t.why[e] = text
	default:
		t.why[e] += "; " + text
	}
}

// leaveOut notes the same reason for each of the flags that is set.
func (t *translation) leaveOut(why string, flags ...string) {
	for _, flag := range flags {
		if e := t.byFlag[flag]; e != nil {
			t.note(e, "left out: %s", why)
		}
	}
}

// noteAll makes a note for every entry with a value that is not fully behind a setting.
func (t *translation) noteAll() {
	var notes []imported.Note
	for _, e := range t.entries {
		text := t.why[e]
		switch {
		case e.value == "", text == "" && t.used[e]:
			continue
		case text != "":
		case e.flag == "":
			text = "left out: " + cmp.Or(e.ignored, "etcd does not read it")
		case t.byFlag[e.flag] != e:
			text = "left out: " + t.byFlag[e.flag].where + " overrides it"
		default:
			text = "left out: " + reason(e.flag)
		}
		notes = append(notes, imported.Note{Where: e.where, Key: e.key, Text: text})
	}
	t.out.Notes = append(notes, t.out.Notes...)
}

// isTrue reports whether a flag is on, in one of the forms of Go's flags or of YAML.
func (t *translation) isTrue(flag string) bool {
	e := t.get(flag)
	if e == nil {
		return false
	}
	switch strings.ToLower(e.value) {
	case "true", "t", "1", "yes", "y", "on":
		return true
	case "false", "f", "0", "no", "n", "off":
	default:
		t.fail(e.errorf("%.20q is neither true nor false", e.value))
	}
	return false
}

// items splits a list at its commas.
func items(list string) (parts []string) {
	for part := range strings.SplitSeq(list, ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}
