package sdk

// KeySpan is a range of keys. With an empty End it is the one key Start. With the End "\x00"
// it has all keys from Start on. Otherwise it has those from Start up to End, without End.
type KeySpan struct{ Start, End string }

const noEnd = "\x00"

// KeyPrefix returns the span of the keys that begin with a prefix.
func KeyPrefix(prefix string) KeySpan {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return KeySpan{prefix, prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return KeySpan{prefix, noEnd}
}

// Single reports whether the span names one key.
func (s KeySpan) Single() bool { return s.End == "" }

// Empty reports whether no key can lie in the span.
func (s KeySpan) Empty() bool { return !s.Has(s.Start) }

// Has reports whether a key lies in the span.
func (s KeySpan) Has(key string) bool {
	if s.Single() {
		return key == s.Start
	}
	return key >= s.Start && (s.End == noEnd || key < s.End)
}

// Prefix returns the longest text with which all keys of the span begin.
func (s KeySpan) Prefix() string {
	if s.Single() {
		return s.Start
	}
	if s.End == noEnd {
		return ""
	}
	n, last := 0, len(s.End)-1
	for n < len(s.Start) && n < last && s.Start[n] == s.End[n] {
		n++
	}
	if n == last && n < len(s.Start) && int(s.Start[n])+1 == int(s.End[n]) {
		n++
	}
	return s.Start[:n]
}
