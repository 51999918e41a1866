package subtree

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
)

func TestImportErrorsNameTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                                            "f: the file is empty",
		"path: /a\n":                                  "f: line 1: the file must be a list of nodes",
		"- path: /a\n- /b\n":                          "f: line 2: a node must have keys",
		"- path: /a\n- [b]\n":                         "f: line 2: a node must have keys",
		"- path: /a\n-\n":                             "f: line 2: a node must have keys",
		"- path: /a\n- data: b\n":                     "f: line 2: the node has no path",
		"- path: /a\n  value: 1\n":                    `f: line 2: a node has no key "value"`,
		"- path: /a\n  data: {a: 1}\n":                "f: line 2: data must be a text",
		"- path: /a\n  acl: world:anyone:r\n":         "f: line 2: acl must be a list of texts",
		"- path: /a\n  data: a\n  data: b\n":          `f: line 3: mapping key "data" already defined`,
		"- path: /a\n  sequence: many\n":              "f: line 2: sequence must be a whole number",
		"- path: /a\n- path: /b\n  ttl: 5\n":          `f: line 2: ttl is "5"`,
		"- path: /a\n---\n- path: /a\n":               "f: line 3: the node /a is in line 1 too",
		"- path: /a\n- path: b\n":                     "f: line 2: ",
		"- path: /a\n\tdata: b\n":                     "f: line 2: found a tab",
		"- path: /a\n\n  data: a\x01\n":               "f: line 3: control characters",
		"- path: /a\n\n  data: *x\n":                  "f: line 3: unknown anchor",
		"- path: /a\n  sequence: 1.5\n":               "f: line 2: sequence must be a whole number",
		"- path: a: b\n":                              "f: line 1: mapping values",
		"\n{\"path\": \"/a\"}":                        "f: line 2: the file must be a list of nodes",
		"[\n{\"path\":\"/a\"},\n7]":                   "f: line 3: a node must have keys",
		"[{\"path\":\"/a\",\n\"data\":8080}]":         "f: line 2: data must be a text",
		"[{\"path\":\"/a\",\n\"value\":1}]":           `f: line 2: a node has no key "value"`,
		"[{\"path\":\"/a\",\n\"path\":\"/b\"}]":       "f: line 2: the node has the key path twice",
		"[\n{\"path\":\"/a\",\"data_base64\":\"!\"}]": "f: line 2: data_base64: illegal base64",
		"[\n{\"path\":\"/a\"},\n{\"path\":\"/b":       "f: line 3: no valid JSON",
	} {
		if _, err := parseExport("f", strings.NewReader(text), 0, pieceBytes); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

// Files that people write, and those of release 0.2.0, give the data that they show.
func TestImportReads(t *testing.T) {
	for text, want := range map[string]string{
		"- path: /a\n  data: |\n    \tindented\n    plain\n":             "\tindented\nplain\n",
		"\ufeff- path: /a\r\n  data: |-\r\n    \ta\r\n    b\r\n":         "\ta\nb",
		"- path: /a\n  data: |2\n\n    <a>\n":                            "\n<a>\n",
		"- &first {path: /b, data: 010}\n- {<<: *first, path: /a}\n":     "010",
		"---\n- path: /b\n---\n- path: /a\n  data: !!binary /w==\n---\n": "\xff",
		`[{"Path": "/a", "Data": "a"}]`:                                  "a",
	} {
		if got, err := parseExport("f", strings.NewReader(text), 0, pieceBytes); err != nil || string(got.Nodes[len(got.Nodes)-1].Data) != want {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}

func FuzzExportedDataComesBack(f *testing.F) {
	for _, data := range []string{"", "\ta\nb\n", "\n", "\n a\nb", "a\n\n", "no", "~", "<<", "\xff", "a\n  data: |\n    \tb", "a \nb", "2001-01-01"} {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		n := exportedNode{Path: "/a"}
		n.setData(append([]byte{}, data...))
		for _, write := range []func(io.Writer, []exportedNode) error{writeYAMLNodes, writeJSONNodes} {
			var file bytes.Buffer
			if err := write(&file, []exportedNode{n, {Path: "/b"}}); err != nil {
				t.Fatal(err)
			}
			got, err := parseExport("f", bytes.NewReader(file.Bytes()), 0, pieceBytes)
			if err != nil || got.Nodes[0].Data == nil || !bytes.Equal(got.Nodes[0].Data, data) {
				t.Errorf("%q gives %+v, %v", &file, got, err)
			}
		}
	})
}

func TestCostlyFilesAreRefusedBeforeTheyGrow(t *testing.T) {
	for want, text := range map[string]string{
		"the path is too deep":   "- path: " + strings.Repeat("/a", 400_000),
		"the aliases make":       "- {path: /a, data: &d " + strings.Repeat("x", 100_000) + "}\n" + strings.Repeat("- {path: /b, data: *d}\n", 1000),
		"more than 1024 entries": "- {path: /a, acl: [" + strings.Repeat("'sasl:a:r',", 2000) + "]}",
	} {
		if _, err := ParseFile("f", strings.NewReader(text), 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// The size of the pieces changes neither the nodes of a file, nor the error for its fault.
func TestPiecesGiveWhatTheWholeFileGives(t *testing.T) {
	var items, objects string
	for i := range 6 {
		items += fmt.Sprintf("- path: /n%d\n  data: |+\n    - a\n\n", i)
		objects += fmt.Sprintf(" {\"path\": \"/n%d\"} ,\n", i)
	}
	later := strings.ReplaceAll(items, "/n", "/m")
	files := []string{
		"  " + strings.ReplaceAll(items, "\n", "\n  "), strings.ReplaceAll(items, "- path", "-\r\n  path"),
		"%TAG !t! tag:yaml.org,2002:\n---\n" + items + "- {path: !t!str /a}\n",
		"- &a {path: /a, data: x}\n" + items + "- {<<: *a, path: /b}\n", "nodes:\n" + items,
	}
	for _, middle := range []string{
		"", "# protected by a\n", "---\n", "...\n", "...\n---\n", "--- &a\n", "-\n", "- path: /n0\n", "- path: /a\n  value: 1\n", "path: /a\n",
		" - path: /a\n", "- path: /a\n\tdata: b\n", "- path: /a\n  data: \x01\n", "- path: /a\n  data: *x\n", "- path: /a\n  data: a\n  data: b\n",
		"- path: /a\n  data: 'a\n- path: /b\n- path: /c\n- path: /d'\n", "- {path: /a, data: 'a\n", "- path: /a\n  data: |\n    \ta\n",
		"- {path: /a, data: \"a\u2028b\"}\n" + strings.ReplaceAll(items, "/n", "/k") + "- 7\n",
	} {
		files = append(files, items+middle+later, "# first\n---\n"+items+middle+later)
	}
	for _, end := range []string{`{"Path":"/a"}]`, `]`, `7]`, `{"path":"/a","data":7}]`, `{"path":"/a","data":7},]`, `{"path":"/n0"}]`, `{"pa`} {
		files = append(files, "\n["+objects+end)
	}
	for _, text := range files {
		want, wantErr := parseExport("f", strings.NewReader(text), 0, len(text))
		for size := 8; size < 100; size += 13 {
			got, err := parseExport("f", strings.NewReader(text), 0, size)
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(got, want) {
				t.Errorf("%q in pieces of %d bytes: %+v, %v; want %+v, %v", text, size, got, err, want, wantErr)
			}
		}
	}
}

func FuzzIsJSON(f *testing.F) {
	for _, text := range []string{"", "null", "1e999", "- 1", "[]", "[1,]", "[,1]", "[1 2]", "[1}", "[1", "[1] 2", "[1],", "]", "{}", `{"a":1,"b":[]}`,
		`{"a":1,}`, `{"a"}`, `{a:1}`, `{1:1}`, "[] # a"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := isJSON(strings.NewReader(text)); got != json.Valid([]byte(text)) {
			t.Errorf("%q: %v", text, got)
		}
	})
}

// With a fault in the first node, the parser has not built the tree of the other nodes.
func TestYAMLIsParsedInParts(t *testing.T) {
	for _, indent := range []string{"", "  "} {
		text := "# comment\n---\n" + indent + "- path: a\n" + strings.Repeat(indent+"- path: /a\n", 5000)
		allocations := testing.AllocsPerRun(1, func() {
			if _, err := parseExport("f", strings.NewReader(text), 0, 1024); err == nil {
				t.Error("the path a is accepted")
			}
		})
		if allocations > 5000 {
			t.Errorf("%.0f allocations with the indentation %q", allocations, indent)
		}
	}
}
