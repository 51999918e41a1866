package cli

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
)

func TestReadSecret(t *testing.T) {
	for content, want := range map[string]string{
		"ops:secret":                    "ops:secret",
		"\uFEFFops:secret\r\n":          "ops:secret",
		"\n ops: two words \n":          "ops:two words",
		"\xff\xfeo\x00:\x00s\x00\n\x00": "o:s",
		"ops:a:b\n":                     "ops:a:b",
	} {
		if got, err := ReadSecret("--auth", "@"+tempFile(t, content)); err != nil || string(got) != want {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
	for content, want := range map[string]string{
		"":                    ": the file is empty",
		"\uFEFF\r\n":          ": the file is empty",
		"secret\n":            ": the file has no USER:PASSWORD",
		":secret":             ": the file has no USER:PASSWORD",
		"ops:":                ": the file has no USER:PASSWORD",
		"ops:secret\nbob:x\n": ": the file has more than one line",
		"ops:secret\xfc":      ":1:11: the text is not UTF-8",
	} {
		file := tempFile(t, content)
		_, err := ReadSecret("--auth", "@"+file)
		if err == nil || !strings.HasPrefix(err.Error(), "--auth: "+file+want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
		if _, failure := errors.AsType[*ExitError](Fail(err)); failure {
			t.Errorf("%q: the exit status is that of a failed operation", content)
		}
	}
	if got, err := ReadSecret("--auth", " ops: secret "); err != nil || string(got) != " ops: secret " {
		t.Errorf("a value that was typed is changed: %q, %v", got, err)
	}
}

// A command reads its secret at each connection, and a pipe gives it only once.
func TestSecretOfAPipeLasts(t *testing.T) {
	if runtime.GOOS == "windows" {
		return // a pipe has no such name there
	}
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	fmt.Fprintln(in, "ops:secret")
	in.Close()
	for range 2 {
		if got, err := ReadSecret("--user", fmt.Sprint("@/dev/fd/", out.Fd())); err != nil || string(got) != "ops:secret" {
			t.Errorf("%q, %v", got, err)
		}
	}
}
