//go:build slow && unix

package main

import (
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// fullPipe returns the writing end of a pipe that is full, and that nobody reads until the test has ended.
func fullPipe(s *reloadable) *os.File {
	var ends [2]int
	s.must(syscall.Pipe(ends[:]))
	syscall.CloseOnExec(ends[0])
	syscall.CloseOnExec(ends[1])
	s.must(syscall.SetNonblock(ends[1], true))
	for err := error(nil); err == nil; {
		_, err = syscall.Write(ends[1], []byte("\n"))
	}
	s.must(syscall.SetNonblock(ends[1], false))
	pipe := os.NewFile(uintptr(ends[1]), "pipe")
	s.t.Cleanup(func() { _, _ = syscall.Close(ends[0]), pipe.Close() })
	return pipe
}

// Nobody reads the standard error of a server, which also gets the audit log. The server starts, serves, reloads and
// stops, and says in all other places what is wrong.
func TestNobodyReadsTheLog(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "log: {audit: /dev/stderr}\nnats: {enabled: false}\n")
	s.stderr = fullPipe(s)
	s.start()
	c, err := s.dial("digest", "joe:secret")
	s.must(err)
	defer c.Close()
	_, err = c.Do(s.ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()})
	s.must(err)
	s.metric(`grove_log_blocked{log="server"} 1`)
	s.metric(`grove_log_blocked{log="audit"} 1`)
	const why = "nobody reads it, or its disk hangs"
	want := "ok\nthe log cannot be written: " + why + "\nthe audit log cannot be written: " + why + "\n"
	if status, page := s.get(s.address("admin")+"/readyz", ""); status != http.StatusOK || page != want {
		t.Errorf("/readyz: %d %q", status, page)
	}
	report, _ := s.command("doctor", "--server", s.address("ZooKeeper clients")).CombinedOutput() // the status is that of a warning
	if !strings.Contains(string(report), "cannot write its log: "+why) || !strings.Contains(string(report), "cannot write its audit log") {
		t.Errorf("grove doctor prints\n%s", report)
	}
	s.write("koanf.yaml", "log: {audit: /dev/stderr, slow: 9s}\nnats: {enabled: false}\n")
	s.must(s.cmd.Process.Signal(syscall.SIGHUP))
	s.metric(`grove_config_keys_needing_restart 1`)
}
