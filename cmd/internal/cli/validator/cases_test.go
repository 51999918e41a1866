package validator

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

// TestCasesAsPeopleSaveThem reads a file with a byte-order mark, Windows line endings and empty YAML documents.
func TestCasesAsPeopleSaveThem(t *testing.T) {
	c, err := readCases(clitest.TempFile(t, "\uFEFF---\r\ncases:\r\n- {set: /a, data: 010, expect: admit}\r\n---\r\n"))
	if err != nil || len(c.Cases) != 1 || *c.Cases[0].Data != "010" {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestBadCases(t *testing.T) {
	tests := map[string]string{
		"cases: []": "the file has no cases",
		"":          "the file has no cases",
		"cases:\n- {set: /a, expect: admit}\n---\ncases: []": "line 4: a second YAML document",
		"cases:\n- {set: /a, expect: admit, set: /b}":        `mapping key "set" already defined`,
		"cases: [{set: /a, data: \"M\xfcnchen\"}]":           "cases.yaml:1:27: the text is not UTF-8",
		"casess: []":                       `line 1: unknown key "casess"`,
		"- a":                              "line 1: expected a mapping, and found a list",
		"cases: {set: /a}":                 "line 1: expected a list, and found a mapping",
		"cases: [hello]":                   `expected a mapping, and found "hello"`,
		"cases: [{set: [/a], version: x}]": `expected a text, and found a list; line 1: expected a whole number, and found "x"`,
		"rule: {defaults: 3}":              `expected true or false, and found "3"`,
		"tree: {/a: {n: .inf}}":            "line 1: JSON has no number .inf",
		"tree: {/a: {{ n }}}":              "line 1: a key must be a text",
		"cases: [{create: /a}]":            "case 1: expect",
		"cases: [{name: x, create: /a, expect: yes}]":          "case 1 x: expect",
		"cases: [{name: x, expect: deny}]":                     "one of create, set, delete and acl",
		"cases: [{set: /a, create: /a, expect: deny}]":         "one of create, set, delete and acl",
		"cases: [{set: /a, expect: deny, multi: [{}]}]":        "one operation or a multi, and not both",
		"cases: [{create: /a, grant: [all], expect: deny}]":    `grant: "all" does not have the form PERMISSIONS SCHEME:ID`,
		"cases: [{create: /a, grant: [rx joe], expect: deny}]": "grant",
		"cases: [{expect: deny, multi: [{create: \"\"}]}]":     "one of create",
	}
	for text, want := range tests {
		file := filepath.Join(t.TempDir(), "cases.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readCases(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// The module prints a line in each call. Before the failing cases it has printed more than a log takes in a second.
func TestAFailingCaseShowsWhatTheModulePrinted(t *testing.T) {
	const memoryInit, call = "\xfc\x08\x00\x00", "\x10\x00"
	at, size := wasmtest.I32(8), wasmtest.I32(5)
	m := wasmtest.Guest(wasmtest.Code(at, wasmtest.I32(0), size, []byte(memoryInit), at, size, []byte(call), wasmtest.I64(0)))
	m.Imports, m.Elements = []wasmtest.Import{{Module: "grove", Name: "log", Sig: "ii:"}}, nil
	m.Segments = [][]byte{[]byte("hello")}
	cases := "cases:\n" + strings.Repeat("- {create: /a, expect: admit}\n", 100) +
		"- {create: /a, expect: deny}\n- {create: /other, expect: deny}\n- {create: /a, data: x, stored: z, expect: admit}\n"
	workIn(t, map[string]string{
		"rules/a.wasm": string(m.Encode()), "rules/a.rule.yaml": "{paths: [/a], module: a.wasm}", "rules/a.cases.yaml": cases,
		"cases.yaml": "rule: {paths: [/a]}\n" + cases,
	})
	const want = "case 101: got admit, expected deny\n    hello\ncase 102: got admit, expected deny\n" +
		"case 103: stored `x`, expected `z`\n    hello\n"
	var stderr bytes.Buffer
	if out, err := clitest.Run(t.Context(), Commands, &stderr, "validator", "test", "rules/a.wasm", "cases.yaml"); err == nil || out != want {
		t.Errorf("a file: %v\n%s", err, out)
	}
	_, err := clitest.Run(t.Context(), Commands, &stderr, "validator", "test", "-f", "rules")
	if got := strings.ReplaceAll(stderr.String(), filepath.Join("rules", "a.cases.yaml")+": ", ""); err == nil || got != want {
		t.Errorf("a directory: %v\n%s", err, got)
	}
}
