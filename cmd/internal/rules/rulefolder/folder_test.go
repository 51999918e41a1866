package rulefolder

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const clean = "paths: [/a/*]\ncel: new.a > 0\n"

// folderWith returns a folder that has a rule a, and more files by their names.
func folderWith(t *testing.T, files map[string]string) string {
	folder := t.TempDir()
	write := func(name, text string) {
		name = filepath.Join(folder, name)
		_ = os.MkdirAll(filepath.Dir(name), 0o700) // the next line fails too
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("a.rule.yaml", clean)
	for name, text := range files {
		write(name, text)
	}
	return folder
}

func TestFoldersAsPeopleKeepThem(t *testing.T) {
	utf16 := "\xff\xfe" + strings.Join(strings.Split(clean, ""), "\x00") + "\x00"
	for title, files := range map[string]map[string]string{
		"Windows":   {"a.rule.yaml": "\uFEFF---\r\n" + strings.ReplaceAll(clean, "\n", "\r\n") + "---\r\n"},
		"UTF-16":    {"a.rule.yaml": utf16},
		"backups":   {"a.rule.yaml~": "x", "a.rule.yaml.orig": "x", ".#a.rule.yaml": "x", "._a.rule.yaml": "\xff", ".git/b.rule.yaml": clean},
		"neighbour": {"README.md": clean, "port.json": `{"properties": {"paths": {}}}`, "api.yaml": "paths: {/a: {}}", "src/cases.yaml": "rule: {}\ncases: []"},
	} {
		rules, err := Read(folderWith(t, files))
		if err != nil || len(rules) != 1 || string(rules[0].Keys["paths"]) != `["/a/*"]` || len(rules[0].Keys) != 2 {
			t.Errorf("%s: %v, %v", title, rules, err)
		}
	}
}

func TestSubfoldersAndLinks(t *testing.T) {
	shared := folderWith(t, map[string]string{"a.cases.yml": ""})
	folder := t.TempDir()
	for name, target := range map[string]string{"shared": shared, "loop": folder} {
		if err := os.Symlink(target, filepath.Join(folder, name)); err != nil {
			t.Fatal(err)
		}
	}
	if rules, err := Read(folder); err != nil || len(rules) != 1 || rules[0].Cases != filepath.Join(folder, "shared", "a.cases.yml") {
		t.Errorf("%v, %v", rules, err)
	}
}

func TestMistakesGetOneLine(t *testing.T) {
	for _, test := range []struct{ file, text, want string }{
		{"b.yaml", clean, "b.yaml: the file looks like a rule"},
		{"sub/b.json", `{"path": "/a", "builtin": "typed"}`, "b.json: the file looks like a rule"},
		{"b.rule.json", "", "looks like a rule"},
		{"b.rule.yaml.txt", clean, `the name must end before ".txt"`},
		{"a copy.rule.yaml", clean, `"a copy" is not a name`},
		{"sub/a.RULE.yml", clean, "are both the rule a"},
		{"b.cases.yaml", "", "there is no rule b.rule.yaml"},
		{"a.test.yaml", "cases: []", "looks like test cases"},
		{"b.rule.yaml", "", "must have the keys of one rule"},
		{"b.rule.yaml", clean + "Mode: audit", `line 3: a rule has no key "Mode"; its keys are paths, `},
		{"b.rule.yaml", clean + "previous: x", `no key "previous"`},
		{"b.rule.yaml", clean + "cel: x", `"cel" already defined`},
		{"b.rule.yaml", clean + "---\n" + clean, "a second YAML document"},
		{"b.rule.yaml", clean + "message: M\xfcnchen", "b.rule.yaml:3:11: the text is not UTF-8"},
		{"b.rule.yaml", clean + "schema:", "line 3: schema: the key has no value"},
		{"b.rule.yaml", clean + "message: {{ new.a }}", "a key must be a text; if a message begins with {{"},
		{"b.rule.yaml", "[a]: 1", "line 1: expected a text, and found a list"},
		{"b.rule.yaml", "paths: /a", "paths: expected a list, and found string"},
		{"b.rule.yaml", "cel: !has(new.a) || new.b", "put the value in quotes"},
		{"b.rule.yaml", "checks:\n- {message: é, cel: ! has(new.a)}", "line 2: YAML drops a !"},
	} {
		_, err := Read(folderWith(t, map[string]string{test.file: test.text}))
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s with %q: %v, want %q", test.file, test.text, err, test.want)
		}
	}
}

// TestTextsSurviveYAML renders a rule and reads it again.
func TestTextsSurviveYAML(t *testing.T) {
	for _, text := range []string{"!a", "true", "010", "2026-01-01", "a: b # c", " a\nb", "\na", "a\n\tb \n\n", "{{ a }}", "\x7f\u0085😀", "<<", "null"} {
		want := map[string]any{"message": text, "checks": []any{map[string]any{"cel": text, "warn": true}}, "settings": text + "\r\n", "order": -1.0}
		data, _ := json.Marshal(want)
		files, err := Render("a", data, nil)
		folder := t.TempDir()
		if err != nil || Write(folder, files) != nil {
			t.Fatal(err)
		}
		rules, err := Read(folder)
		if err != nil {
			t.Fatalf("%v\n%s", err, files["a.rule.yaml"])
		}
		var got map[string]any
		if data, _ = json.Marshal(rules[0].Keys); json.Unmarshal(data, &got) != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q became %s", text, data)
		}
	}
}
