//go:build slow

package main_test

import (
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestRedisCLI(t *testing.T) {
	cli, err := exec.LookPath("redis-cli")
	if err != nil {
		t.Skip("redis-cli is not installed (Debian: redis-tools)")
	}
	host, port, err := net.SplitHostPort(serve(t, "read", "write", "feed"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), cli, "-h", host, "-p", port, "--no-auth-warning", "-a", ownersToken)
	cmd.Stdin = strings.NewReader("SET app/x \"two words\"\nGET app/x\nINCR n\nMULTI\nINCR n\nGET app/x\nEXEC\nKEYS *\n")
	out, err := cmd.CombinedOutput()
	if want := "OK\ntwo words\n1\nOK\nQUEUED\nQUEUED\n2\ntwo words\n"; err != nil || !strings.HasPrefix(string(out), want) {
		t.Fatalf("%v\n%s", err, out)
	}
	keys := strings.Fields(string(out))
	if !slices.Contains(keys, "app/x") || !slices.Contains(keys, "n") {
		t.Errorf("keys: %s", out)
	}
}
