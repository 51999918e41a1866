package frontends

import "sync"

// Names remembers which plugin of this server has opened a session last, for the audit log and the list of denials. The name
// is no identity of the session: it never enters the log, so no ACL and no other member depends on it. The zero value is
// empty.
type Names struct{ bySession sync.Map }

type origin struct{ name, address string }

// Set records the plugin of a session, and the address that it reports for its client. An empty name forgets the session.
func (n *Names) Set(session int64, name, address string) {
	if name == "" {
		n.bySession.Delete(session)
	} else {
		n.bySession.Store(session, origin{name, address})
	}
}

// Of returns the plugin of a session, or "".
func (n *Names) Of(session int64) string {
	name, _ := n.Origin(session)
	return name
}

// Origin returns the plugin of a session and the address of its client. Each is "" if unknown.
func (n *Names) Origin(session int64) (name, address string) {
	value, _ := n.bySession.Load(session)
	o, _ := value.(origin)
	return o.name, o.address
}
