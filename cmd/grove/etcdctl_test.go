package main

import (
	"io"
	"strings"
	"testing"
)

func TestCommandsOfEtcdctlLeadToThoseOfGrove(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := map[string]string{"snapshot save backup.db": "'grove backup save FILE'", "del --prefix /a": deleteAdvice}
	for line, advice := range etcdctlAdvice {
		if strings.HasPrefix(line, "--") {
			line = "get " + line
		}
		lines[line] = advice
	}
	for line, advice := range lines {
		var stderr strings.Builder
		status := run(t.Context(), strings.Fields(line), nil, io.Discard, &stderr)
		if got := stderr.String(); status == 0 || !strings.Contains(got, advice) || strings.Count(got, "\n") != 1 {
			t.Errorf("grove %s: status %d and %q, want one line with %q", line, status, got, advice)
		}
	}
}
