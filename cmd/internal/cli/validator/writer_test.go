package validator

import (
	"strings"
	"testing"
)

func TestScanNamesItsWriterWithoutTheHash(t *testing.T) {
	var writer writerFlag
	for i, text := range []string{"sasl:ann", "digest:joe:HASH", "", "ann", "sasl:", ":ann", "super:x"} {
		err := writer.Set(text)
		if (err == nil) != (i < 2) {
			t.Errorf("%q: %v", text, err)
		}
	}
	note := writerNote(writer)
	if !strings.Contains(note, "as sasl:ann + digest:joe, and") || writer[1].ID != "joe:HASH" {
		t.Errorf("%q for %v", note, writer)
	}
}
