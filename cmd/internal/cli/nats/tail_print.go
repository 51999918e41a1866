package nats

import (
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/nats-io/nats.go"
)

// print prints one message: the main headers and the body on one line, or all headers with --json.
func (t *tail) print(subject string, header nats.Header, body []byte) error {
	if t.out.JSON {
		return t.out.PrintJSON(newMessageJSON(subject, header, body))
	}
	line := subject
	for _, show := range []struct{ word, header string }{
		{"zxid", "Grove-Zxid"}, {"path", "Grove-Path"}, {"withheld", "Grove-Withheld"}, {"snapshot", "Grove-Snapshot"}, {"from", "Grove-Gap-From"}, {"to", "Grove-Gap-To"},
		{"message", "Grove-Message"},
	} {
		value := header.Get(show.header)
		if slices.Contains([]string{"zxid", "from", "to"}, show.word) {
			value = spellZxid(value)
		}
		if value != "" {
			line += " " + show.word + "=" + value
		}
	}
	return t.out.Printf("%s %q\n", line, body)
}

// spellZxid converts the decimal zxid of a header to the form that all commands print. It leaves other text alone.
func spellZxid(header string) string {
	zxid, err := strconv.ParseInt(header, 10, 64)
	if err != nil {
		return header
	}
	return fmt.Sprintf("%#x", zxid)
}

// messageJSON holds a message as --json prints it, with "body" for text and "body_base64" for other data.
type messageJSON struct {
	Subject string            `json:"subject"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    *string           `json:"body,omitempty"`
	Base64  []byte            `json:"body_base64,omitempty"`
}

func newMessageJSON(subject string, header nats.Header, body []byte) messageJSON {
	e := messageJSON{Subject: subject, Headers: make(map[string]string, len(header))}
	for key := range header {
		e.Headers[key] = header.Get(key)
	}
	if !utf8.Valid(body) {
		e.Base64 = body
		return e
	}
	text := string(body)
	e.Body = &text
	return e
}
