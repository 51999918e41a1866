package document

import (
	"bytes"
	"strings"
	"testing"
)

func TestLargeDocumentIsRefusedUnread(t *testing.T) {
	data := append(bytes.Repeat([]byte(" "), maxSize), '1')
	if _, err := Parser("json")(data); err == nil || !strings.Contains(err.Error(), "at most 16 MiB") {
		t.Error(err)
	}
	if _, err := Parser("json")(data[1:]); err != nil {
		t.Error(err)
	}
}
