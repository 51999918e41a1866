//go:build slow

package main

import (
	"io"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

// TestRetryOfAProfileBreaksNoCommand: only a flag on the command line is refused, or causes a warning.
func TestRetryOfAProfileBreaksNoCommand(t *testing.T) {
	for line, want := range map[string]string{
		"version --retry":                            "warning: version needs no --retry: it connects to no server\n",
		"trace --retry":                              "trace does not take --retry: it connects to the server only when a client does",
		"version --retry=false --server a:1":         "",
		"doctor --retry --data d":                    "warning: doctor needs no --retry: with these flags it reads files, and connects to no server\n",
		"backup restore b --retry":                   "warning: backup restore needs no --retry: without --path it connects to no server\n",
		"nats tail --server a:1 --url nats://a:4222": "",
	} {
		got, err := refusal(t, line)
		if err != nil {
			got += err.Error()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
	for variable, value := range map[string]string{"GROVE_RETRY": "true", "GROVE_PROFILE": clitest.TempFile(t, "retry: true\njson: true\n")} {
		t.Setenv(variable, value)
		for _, line := range commandLines(newRoot(cli.NewEnv(nil, io.Discard, io.Discard)), map[string]string{}) {
			if warnings, err := refusal(t, line); err != nil || warnings != "" {
				t.Errorf("%s with %s: %s%v", line, variable, warnings, err)
			}
		}
		t.Setenv(variable, "")
	}
}
