package zoocfg

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
)

// translation holds the state of one call of Translate.
type translation struct {
	*Source
	servers     []*server
	distributed bool     // one server of several, for which ZooKeeper needs the file myid
	peerHost    string   // where this server listens for the others
	adminAt     *address // listen.admin, nil if it is off
	secure      bool     // there is a port for TLS
	clientAuth  string   // what the TLS port asks of clients
	certificate string   // PEM file of the TLS port
	authorities string   // PEM file with the authorities of the clients

	out  imported.Config
	used map[string]bool  // names that became settings
	why  map[entry]string // what to say of an entry
}

// Translate says the configuration in Grove's keys. The error is for values with which ZooKeeper does not start, and names
// the line; for one of several servers that does not say which it is; and for protection that Grove cannot give.
func (s *Source) Translate() (*imported.Config, error) {
	t := &translation{Source: s, out: imported.Config{Source: s.name}, used: map[string]bool{}, why: map[entry]string{}}
	for _, part := range []func() error{
		t.ensemble, t.node, t.listen, t.metrics, t.members, t.auth, t.sessions, t.clients, t.tls, t.peerTLS, t.disk,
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
	t.out.Settings = append(t.out.Settings, imported.Setting{Key: key, Value: value, From: from})
}

// note says something about an entry that became a setting, or replaces what is said of one that did not.
func (t *translation) note(e entry, format string, args ...any) {
	t.why[e] = fmt.Sprintf(format, args...)
}

// noteAll makes a note for every entry that is not fully behind a setting.
func (t *translation) noteAll() {
	var notes []imported.Note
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
		notes = append(notes, imported.Note{Where: e.where, Key: e.key, Text: text})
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
