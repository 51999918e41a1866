package textfile_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// wide is text in UTF-16.
func wide(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

const text = "# Köln\nname: 𝄞\n"

func TestDecode(t *testing.T) {
	for name, saved := range map[string]string{
		"UTF-8":                           text,
		"byte-order mark":                 "\uFEFF" + text,
		"Windows lines":                   strings.ReplaceAll(text, "\n", "\r\n"),
		"old Macintosh lines":             strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16, little end first":        wide(binary.LittleEndian, "\uFEFF"+text),
		"UTF-16, big end first":           wide(binary.BigEndian, "\uFEFF"+text),
		"UTF-16 with Windows lines":       wide(binary.LittleEndian, "\uFEFF"+strings.ReplaceAll(text, "\n", "\r\n")),
		"two files, each with its mark":   "\uFEFF# Köln\r\n\uFEFFname: 𝄞\r\n",
		"the same in UTF-16":              wide(binary.BigEndian, "\uFEFF# Köln\n\uFEFFname: 𝄞\n"),
		"joined by copy a+b of Windows":   text + "\x1a",
		"mark that was written two times": "\uFEFF" + "\uFEFF" + text,
	} {
		got, err := textfile.Decode("f", []byte(saved))
		if err != nil || got != text {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if got, err := textfile.Decode("f", []byte("a\uFEFFb \uFFFD")); err != nil || got != "a\uFEFFb \uFFFD" {
		t.Errorf("characters within a line were changed: %q, %v", got, err)
	}
}

func TestDecodeRefuses(t *testing.T) {
	for saved, position := range map[string]string{
		"a\nBüro \xfc":                              "2:6", // Windows-1252
		"\uFEFFa\r\n\xfc":                           "2:1",
		wide(binary.LittleEndian, "name"):           "1:2", // without a mark
		wide(binary.BigEndian, "name"):              "1:1",
		"a b\x00":                                   "1:4",
		"\xff\xfe\x00\x00a\x00\x00\x00":             "1:1", // UTF-32
		"\xff\xfea\x00b":                            "1:2", // ends within a character
		"\xff\xfea\x00\x00\xd8b\x00":                "1:2", // half of a pair
		"\xfe\xff\x00a\x00\n\xdc\x00":               "2:1",
		wide(binary.LittleEndian, "\uFEFFname\x00"): "1:5",
	} {
		want := "f:" + position + ": the text is not UTF-8, and not UTF-16 with a byte-order mark: save the file as UTF-8"
		if got, err := textfile.Decode("f", []byte(saved)); err == nil || err.Error() != want {
			t.Errorf("%q: %q, %v; want %s", saved, got, err, want)
		}
	}
}

func TestReadValue(t *testing.T) {
	for saved, want := range map[string]string{
		"ops:secret":                          "ops:secret",
		"\uFEFFops:secret\r\n":                "ops:secret",
		"\n  ops:secret \u00A0\u200B\r\n\r\n": "ops:secret",
		"ops:two words\n":                     "ops:two words",
		"":                                    "the file is empty",
		"\uFEFF \r\n":                         "the file is empty",
		"ops:secret\nbob:other\n":             "the file has more than one line",
		"ops:M\xfcller":                       "the text is not UTF-8",
	} {
		name := filepath.Join(t.TempDir(), "value.txt")
		if err := os.WriteFile(name, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := textfile.ReadValue(name)
		switch {
		case err == nil && got != want:
			t.Errorf("%q: %q, want %q", saved, got, want)
		case err != nil && !(strings.HasPrefix(err.Error(), name+":") && strings.Contains(err.Error(), want)):
			t.Errorf("%q: %v, want %q", saved, err, want)
		}
	}
	if _, err := textfile.ReadValue(filepath.Join(t.TempDir(), "missing")); !os.IsNotExist(err) {
		t.Errorf("a missing file: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{text, "\uFEFFa\r\n", wide(binary.LittleEndian, "\uFEFF"+text), "\xff\xfe\x00\xd8", "\r\r\n\uFEFF"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := textfile.Decode("f", data)
		if err != nil {
			if got != "" || strings.ContainsAny(err.Error(), "\r\n") || !utf8.ValidString(err.Error()) {
				t.Fatalf("%q with the error %q", got, err)
			}
			return
		}
		if !utf8.ValidString(got) || strings.ContainsAny(got, "\r\x00") {
			t.Fatalf("%q", got)
		}
		if again, err := textfile.Decode("f", []byte(got)); err != nil || again != got {
			t.Fatalf("%q, then %q, %v", got, again, err)
		}
	})
}
