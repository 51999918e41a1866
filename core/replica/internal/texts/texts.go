// Package texts shortens the messages for people that members send each other.
package texts

import "unicode/utf8"

// Shorten returns a text of at most limit bytes. A longer one loses its end, which "…" replaces.
func Shorten(text string, limit int) string {
	const more = "…"
	if len(text) <= limit {
		return text
	}
	end := limit - len(more)
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + more
}
