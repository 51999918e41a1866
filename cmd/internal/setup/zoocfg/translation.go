package zoocfg

import (
	"fmt"
	"strings"
)

// Setting is one key of Grove's configuration. Value is a string, an int, a bool or a []string.
type Setting struct {
	Key   string
	Value any
	From  string // the keys of ZooKeeper it comes from
}

// Note says that an entry was left out, or has another meaning in Grove.
type Note struct {
	Where string // file:line, -D, or an option of Java
	Key   string
	Text  string
}

// String is the note as one line.
func (n Note) String() string {
	if n.Key == "" {
		return n.Where + ": " + n.Text
	}
	return fmt.Sprintf("%s: %s: %s", n.Where, n.Key, n.Text)
}

// Translation is a configuration in Grove's keys, in the order of koanf.yaml, and what there is to say about it, in the
// order of the files. Every entry of the source is either behind a setting or has a note.
type Translation struct {
	Source   string // name of the file it was made of
	Settings []Setting
	Notes    []Note
	Files    []File // that the settings name, and that have to be written
}

// translation is one under way.
type translation struct {
	*Source
	servers     []*server
	distributed bool   // one server of several, for which ZooKeeper needs the file myid
	peerHost    string // where this server listens for the others
	secure      bool   // there is a port for TLS
	clientAuth  string // what the TLS port asks of clients
	certificate string // PEM file of the TLS port
	authorities string // PEM file with the authorities of the clients

	out  Translation
	used map[string]bool  // names that became settings
	why  map[entry]string // what to say of an entry
}

// Translate says the configuration in Grove's keys. The error is for values with which ZooKeeper does not start, and names
// the line; for one of several servers that does not say which it is; and for protection that Grove cannot give.
func (s *Source) Translate() (*Translation, error) {
	t := &translation{Source: s, out: Translation{Source: s.name}, used: map[string]bool{}, why: map[entry]string{}}
	for _, part := range []func() error{
		t.ensemble, t.node, t.listen, t.members, t.auth, t.sessions, t.clients, t.tls, t.peerTLS, t.disk,
	} {
		if err := part(); err != nil {
			return nil, err
		}
	}
	t.set("nats.enabled", false, "")
	t.noteAll()
	return &t.out, nil
}

// take is the entry of a name that has a place in Grove.
func (t *translation) take(name string) (entry, bool) {
	e, ok := t.get(name)
	if ok {
		t.used[name] = true
	}
	return e, ok
}

func (t *translation) set(key string, value any, from string) {
	t.out.Settings = append(t.out.Settings, Setting{key, value, from})
}

// note says something about an entry that became a setting, or replaces what is said of one that did not.
func (t *translation) note(e entry, format string, args ...any) {
	t.why[e] = fmt.Sprintf(format, args...)
}

// noteAll makes a note for every entry that is not fully behind a setting.
func (t *translation) noteAll() {
	var notes []Note
	for _, e := range t.entries {
		last, ok := t.get(e.name)
		text, told := t.why[e]
		switch {
		case told:
		case misplaced(e) != "":
			text = "left out: " + misplaced(e)
		case ok && last != e:
			text = "left out: " + last.where + " overrides it"
		case ok && t.used[e.name]:
			continue
		default:
			text = "left out: " + reason(e)
		}
		notes = append(notes, Note{e.where, e.key, text})
	}
	t.out.Notes = append(append(notes, t.out.Notes...), t.aside...)
}

// reason says why an entry is left out that has no place in Grove.
func reason(e entry) string {
	bare := strings.TrimPrefix(e.key, prefix)
	for _, r := range reasons {
		if strings.HasPrefix(bare, r.key) {
			return r.why
		}
	}
	return "Grove has no such setting"
}
