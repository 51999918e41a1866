package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

const (
	isc = `Copyright 2020 The Authors

Permission to use, copy, modify, and/or distribute this software for any purpose with or without fee is hereby granted,
provided that the above copyright notice and this permission notice appear in all copies.

THE SOFTWARE IS PROVIDED "AS IS" AND THE AUTHOR DISCLAIMS ALL WARRANTIES WITH REGARD TO THIS SOFTWARE INCLUDING ALL IMPLIED
WARRANTIES OF MERCHANTABILITY AND FITNESS. IN NO EVENT SHALL THE AUTHOR BE LIABLE FOR ANY SPECIAL, DIRECT, INDIRECT, OR
CONSEQUENTIAL DAMAGES OR ANY DAMAGES WHATSOEVER RESULTING FROM LOSS OF USE, DATA OR PROFITS, WHETHER IN AN ACTION OF CONTRACT,
NEGLIGENCE OR OTHER TORTIOUS ACTION, ARISING OUT OF OR IN CONNECTION WITH THE USE OR PERFORMANCE OF THIS SOFTWARE.
`
	gpl = `This program is free software: you can redistribute it and/or modify it under the terms of the GNU General Public License
as published by the Free Software Foundation, either version 3 of the License, or (at your option) any later version.
`
	homemade = "You may use this code only on Sundays, only for your own pleasure, and only after you have asked all of its authors.\n"
)

// collectWith runs collect on a program whose one dependency has these files. Only the program for Windows imports it.
func collectWith(t *testing.T, files map[string]string) (string, error) {
	t.Helper()
	source := fstest.MapFS{
		"go.mod":                    {Data: []byte("module program\ngo 1.26\nrequire example.com/lib v1.0.0\nreplace example.com/lib => ./lib\n")},
		"main.go":                   {Data: []byte("package main\nfunc main() {}\n")},
		"main_windows.go":           {Data: []byte("package main\nimport _ \"example.com/lib/used/inner\"\n")},
		"lib/go.mod":                {Data: []byte("module example.com/lib\n")},
		"lib/used/inner/license.go": {Data: []byte("package inner\n")},
	}
	for name, text := range files {
		source["lib/"+name] = &fstest.MapFile{Data: []byte(text)}
	}
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", source); err != nil {
		t.Fatal(err)
	}
	return collect(".", []string{"linux/amd64", "windows/amd64"})
}

func TestCollectsLicencesAndNotices(t *testing.T) {
	text, err := collectWith(t, map[string]string{"LICENSE": isc, "NOTICE.txt": "With thanks.", "used/COPYING": isc, "unused/LICENSE": gpl})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"The Go Authors", "example.com/lib@v1.0.0, LICENSE: ISC\n\n" + isc, "With thanks.", "used/COPYING: ISC"} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q", want)
		}
	}
}

func TestRefuses(t *testing.T) {
	for _, c := range []struct {
		name  string
		files map[string]string
		want  string
	}{
		{"no licence", map[string]string{"NOTICE": isc}, "no licence file"},
		{"a licence for a part only", map[string]string{"used/LICENSE": isc}, "no licence file"},
		{"an empty file", map[string]string{"LICENSE": ""}, "LICENSE: unknown licence"},
		{"an unknown licence", map[string]string{"LICENSE": homemade}, "LICENSE: unknown licence"},
		{"added conditions", map[string]string{"LICENSE": isc + homemade}, "LICENSE: unknown licence"},
		{"the GPL", map[string]string{"LICENSE": gpl}, "LICENSE: the licence GPL-3.0"},
		{"the GPL in a part", map[string]string{"LICENSE": isc, "used/LICENSE": gpl}, "used/LICENSE: the licence GPL-3.0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, err := collectWith(t, c.files); err == nil || !strings.Contains(err.Error(), "example.com/lib@v1.0.0: "+c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
