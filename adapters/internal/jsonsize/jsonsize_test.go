package jsonsize

import (
	"encoding/json"
	"strings"
	"testing"
)

func compare(t *testing.T, value any, slack int) {
	t.Helper()
	text, err := json.Marshal(value)
	got := Of(value)
	if err != nil || got < len(text) || got > len(text)+slack {
		t.Errorf("%s has %d bytes, not %d: %v", text, len(text), got, err)
	}
}

func TestTextsAndBytesAreExact(t *testing.T) {
	texts := []string{"", "ä€😀", "\u2028\u2029\ufffd", "\xe2\x80"}
	for b := range 256 {
		texts = append(texts, string([]byte{'a', byte(b)}))
	}
	// Go 1.26 replaces an invalid byte with an escape. Go 1.27 writes the replacement character itself, which is shorter.
	replaced, _ := json.Marshal("\xff")
	saved := len(`"\ufffd"`) - len(replaced)
	for _, text := range texts {
		invalid := len(text) - len(strings.ToValidUTF8(text, ""))
		compare(t, text, invalid*saved)
		compare(t, Text(text), invalid*saved)
		compare(t, []byte(text), 0)
	}
}

func TestOnlyEncodedFieldsCount(t *testing.T) {
	type inner struct{ Data any }
	long := strings.Repeat("<", 50)
	compare(t, struct {
		inner
		List    []*string         `json:"list"`
		Numbers map[string]uint64 `json:"numbers"`
		Raw     json.RawMessage
		Zxid    int64
		Absent  *inner `json:"absent_and_long,omitempty"`
		Skipped string `json:"-"`
		hidden  string
	}{inner{Text(long)}, []*string{&long, nil}, map[string]uint64{long: 1 << 63}, []byte(strings.Repeat("1", 90)), -1 << 60, nil, long, long}, 8)
}
