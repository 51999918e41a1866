package document

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pelletier/go-toml/v2"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// expect compares the value of each text, as JSON, or its error with what is wanted. A part of an error is enough.
func expect(t *testing.T, f Format, cases map[string]string) {
	t.Helper()
	parse, err := f.Parser()
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range cases {
		value, err := parse([]byte(text))
		if err == nil && toJSON(value) != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: got %.400s, %v; want %s", text, toJSON(value), err, want)
		}
	}
}

func TestErrorsOfJSONAndYAMLNameTheLine(t *testing.T) {
	expect(t, Format{}, map[string]string{
		"{\"a\": 1,\r\n\"a\": 2}": `line 2: an object has the key "a" twice`,
		"[\n\"M\xfcnchen\"]":      "line 2: the data is not UTF-8",
		"[\n\n1e999]":             "line 3: a number",
		"a: b: c":                 "line 1: mapping values",
		"a: 1\nb: *c":             "line 2: unknown anchor",
		"a: 1\nb: \x01":           "line 2: control characters",
		"a: 1\nb: M\xfcnchen":     "line 2: the data is not UTF-8",
		"a: 1\n---\na: 2":         "line 2: there is more than one document",
	})
}

func TestYAMLDocuments(t *testing.T) {
	expect(t, Format{Name: "yaml-documents"}, map[string]string{
		"a: 1": `[{"a":1}]`,
		"\uFEFF---\r\na: 1\r\n---\r\n# none\r\n---\r\nb: 2\r\n---\r\n": `[{"a":1},{"b":2}]`,
		"null\n---\n''":         `[null,""]`,
		"---\n---\n":            "there is no data",
		"\n":                    "there is no data",
		"a: 1\n---\nb: 1\nb: 2": "line 4: the mapping has",
		"a: 1\n---\nb: c: d":    "line 3: ",
		strings.Repeat("[", 100) + strings.Repeat("]", 100):                 "line 1: it is nested",
		"&a " + strings.Repeat("x", 5000) + strings.Repeat("\n--- *a", 500): "aliases make it too large",
	})
}

func TestTOML(t *testing.T) {
	expect(t, Format{Name: "toml"}, map[string]string{
		"": "{}",
		"\uFEFFa = 0x10\r\n[[b]]\r\nc.d = 2.0\r\n[[b]]\r\n":          `{"a":16,"b":[{"c":{"d":2.0}},{}]}`,
		"a = [9_223_372_036_854_775_807, true, '${HOME}']":           `{"a":[9223372036854775807,true,"${HOME}"]}`,
		"a = [2024-03-31 02:30:00, 2024-03-31, 02:30:00]":            `{"a":["2024-03-31T02:30:00","2024-03-31","02:30:00"]}`,
		"a = 2024-03-31 02:30:00+05:45":                              `{"a":"2024-03-31T02:30:00+05:45"}`,
		"a = 1\na = 2":                                               `must be TOML: line 2: the key "a" is already defined`,
		"a = [\n1,\nnan]":                                            "line 3: a rule cannot check the number NaN",
		"\na = 2023-02-30\n":                                         "line 2: ",
		"a = 1\n<html>\n\n":                                          "line 2: ",
		"a = 1\nb = [":                                               "line 2: ",
		"\na = 'M\xfcnchen'":                                         "line 2: the data is not UTF-8",
		strings.Repeat("a.", 100) + "a = 1":                          "line 1: it is nested",
		"a = " + strings.Repeat("[", 100) + strings.Repeat("]", 100): "line 1: it is nested",
		strings.Repeat(" ", maxSmallSize+1):                          "at most 2 MiB",
	})
}

var tomlLines = []string{
	"[a]", "[a.b]", "[a.b.c]", "[[a]]", "[[a.b]]", "a = 1", "a.b = 1.5", "a.b.c = ''", "b.d = 1", "b = []", "a = {b.c = 1, b.d = [{}]}",
}

func TestTablesOfTOMLAreThoseOfTheLibrary(t *testing.T) {
	var try func(text string, more int)
	try = func(text string, more int) {
		compareTOML(t, text)
		_, err := parseTOML([]byte(text))
		for i := 0; err == nil && more > 0 && i < len(tomlLines); i++ {
			try(text+tomlLines[i]+"\n", more-1)
		}
	}
	try("", 4)
}

func FuzzTOML(f *testing.F) {
	for _, line := range tomlLines {
		f.Add(line + "\nx = [1979-05-27T07:32:00Z, -1e3, \"\\u00fc\"] # y")
	}
	f.Fuzz(compareTOML)
}

// compareTOML fails if the library's own conversion has another result.
func compareTOML(t *testing.T, text string) {
	want := map[string]any{}
	wantErr := toml.Unmarshal(withoutBOM([]byte(text)), &want)
	var convert func(any) any
	convert = func(value any) any {
		switch value := value.(type) {
		case map[string]any:
			for key := range value {
				value[key] = convert(value[key])
			}
		case []any:
			for i := range value {
				value[i] = convert(value[i])
			}
		}
		value, err := fromTOML(value)
		wantErr = errors.Join(wantErr, err)
		return value
	}
	convert(want)
	got, err := parseTOML([]byte(text))
	if !errors.Is(err, schema.ErrTooDeep) && (err == nil) != (wantErr == nil) || err == nil && !same(got, want) {
		t.Fatalf("%q: got %v, %v; want %v, %v", text, got, err, want, wantErr)
	}
}

func TestProperties(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it fails if the library's goroutine stays
		expect(t, Format{Name: "properties"}, map[string]string{
			"":                               "{}",
			"\uFEFFa.b=1\r\n c : 2 \rd 3\ne": `{"a.b":"1","c":"2 ","d":"3","e":""}`,
			"a=${PATH}\nb=${b}\nc=${":        `{"a":"${PATH}","b":"${b}","c":"${"}`,
			"po\\\r\n  rt=1,\\\r\n  #2\\\r\n\r\nb=\\": `{"b":"","port":"1,#2"}`,
			"# a\\\nb=c:\\\\\n!d\ne\\ \\==\\t":        `{"b":"c:\\","e =":"\t"}`,
			"a=M\xfcnchen":                            `{"a":"München"}`,
			`a=ü\u00fc\uD83D\uDE00\\uD83D`:            `{"a":"üü😀\\uD83D"}`,
			"=1\na=1\na=2":                            `{"":"1","a":"2"}`,
			"#\na=\\\n b\nc=C:\\users\nd=1":           "line 4: invalid unicode literal",
			"\xff\xfea\x00=\x00":                      "line 1: the data has a null byte",
		})
	})
}

func FuzzProperties(f *testing.F) {
	f.Add("=a\\\r\n b\n#c\nd:\\uD83D\\uDE00")
	f.Fuzz(func(t *testing.T, text string) {
		synctest.Test(t, func(t *testing.T) {
			if _, err := parseProperties([]byte(text)); err != nil && !strings.HasPrefix(err.Error(), "line ") {
				t.Error(err)
			}
		})
	})
}

// BenchmarkKeys shows that the time for a byte does not depend on the number of keys.
func BenchmarkKeys(b *testing.B) {
	for _, name := range []string{"toml", "properties"} {
		for _, count := range []int{100, 100_000} {
			b.Run(fmt.Sprint(name, "/", count), func(b *testing.B) {
				var data []byte
				for i := range count {
					data = fmt.Appendf(data, "key%06d = 1\n", i)
				}
				b.SetBytes(int64(len(data)))
				parse, err := Format{Name: name}.Parser()
				for err == nil && b.Loop() {
					_, err = parse(data)
				}
				if err != nil {
					b.Fatal(err)
				}
			})
		}
	}
}
