//go:build unix

package plugin

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk/plugin/internal/errorline"
)

func TestFailedStartQuotesStandardError(t *testing.T) {
	t.Parallel()
	const traceback = "Traceback (most recent call last):\n  File \"/x/a.py\", line 9, in <module>\n    f()\n" +
		"  File \"/x/a.py\", line 3, in f\n    import grpc\nModuleNotFoundError: No module named 'grpc'\n"
	for name, test := range map[string]struct{ printed, end string }{
		"traceback":       {traceback, `: "ModuleNotFoundError: No module named 'grpc' (/x/a.py, line 3, in f)"`},
		"after traceback": {traceback + "bye\n\n", `: "bye"`},
		"no newline":      {"one\ncan't open file 'a.py'", `: "can't open file 'a.py'"`},
		"log record":      {`{"@level":"error","@message":"no port"}`, `: "no port"`},
		"record's error":  {`{"@message":"cannot listen","error":"no port"}`, `: "cannot listen: no port"`},
		"escape":          {"\x1b[2J", `: "\x1b[2J"`},
		"too long":        {"one\n" + strings.Repeat("x", errorline.MaxLine+1), "(exit status 1)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			args := []string{"-c", `printf %s "$0" >&2; exit 1`, test.printed}
			err := New(Command{Name: "lines", Path: "/bin/sh", Args: args, Log: quiet}).CheckSettings(t.Context())
			if err == nil || !strings.HasSuffix(err.Error(), test.end) {
				t.Errorf("%v, want the end %s", err, test.end)
			}
		})
	}
}

func TestCommandWithArgumentsPointsToArgs(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]bool{"/x/python /x/cnt.py": true, "python3 cnt.py": true, "/x/python": false} {
		client := New(Command{Name: "lines", Path: path, Log: quiet})
		for _, err := range []error{client.CheckFile(), client.CheckSettings(t.Context())} {
			if err == nil || strings.Contains(err.Error(), "arguments into args") != want {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}
