package rights

// Decision says what a stream needs to match its record.
type Decision struct {
	Gap       bool     // its readers need a gap and a snapshot
	purge     bool     // it must lose the messages outside its paths
	forfeited []string // and those about these subtrees, whatever its paths are
}

// Decide returns what a stream with a stored version needs for the record now. Last is the record with which this process
// has last published, or nil. Without it or a history, any other version may have had fewer nodes.
func Decide(stored Version, last *Record, now Record) (d Decision) {
	differs := stored.digest != now.Version.digest
	switch h := now.history; {
	case h != nil:
		since := max(stored.Zxid, h.added)
		for _, subtree := range h.forfeited {
			if subtree.Zxid > since {
				d.forfeited = append(d.forfeited, subtree.Path)
			}
		}
		d.Gap = h.widened > since || len(d.forfeited) > 0
	case last != nil: // even the same version needs a gap if a late update has put it back
		d.Gap = now.exceeds(*last) || differs && stored != last.Version
	default:
		d.Gap = differs
	}
	if now.Version == (Version{}) { // nothing says what the stream holds
		d.purge = len(now.hidden()) > 0
	} else {
		d.purge = !now.external && (differs || d.Gap)
	}
	return d
}
