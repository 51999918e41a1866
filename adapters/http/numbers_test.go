package http

import (
	"net/url"
	"testing"
)

// TestNumbers: a number is decimal, or hexadecimal as the commands print a zxid. A zero in front does not make it octal.
func TestNumbers(t *testing.T) {
	for text, want := range map[string]int64{"31": 31, "0x1f": 31, "010": 10} {
		q := query{url.Values{"since": {text}}}
		if got, err := q.number("since", 0, 0, 100); got != want || err != nil {
			t.Errorf("%s: %d, %v", text, got, err)
		}
	}
}
