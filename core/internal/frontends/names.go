package frontends

import "sync"

// Names remembers which plugin of this server has opened a session last, for the audit log and the list of denials. The name
// is no identity of the session: it never enters the log, so no ACL and no other member depends on it. The zero value is
// empty.
type Names struct{ bySession sync.Map }

// Set records the plugin of a session. An empty name forgets the session.
func (n *Names) Set(session int64, name string) {
	if name == "" {
		n.bySession.Delete(session)
	} else {
		n.bySession.Store(session, name)
	}
}

// Of returns the plugin of a session, or "".
func (n *Names) Of(session int64) string {
	value, _ := n.bySession.Load(session)
	name, _ := value.(string)
	return name
}
