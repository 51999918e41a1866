//go:build slow && unix

package filesync

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

func TestTimeoutStopsTheCommandAndItsChildren(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	c := Command{Args: []string{"sh", "-c", `(trap "" TERM; sleep 20; echo survived) & wait`}, Timeout: time.Second / 4, Stdout: w}
	err = c.Run(t.Context(), nil)
	_ = w.Close()
	if out, _ := io.ReadAll(r); len(out) > 0 || !strings.Contains(fmt.Sprint(err), "--command-timeout") {
		t.Errorf("output %q, error %v", out, err)
	}
}

// The command leaves a daemon, which prints after Run has returned.
func TestCopyOfTheOutputSparesADaemon(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	const script = `mkfifo "$0"; (read line <"$0"; echo daemon) & echo failed >&2; exit 3`
	fifo := t.TempDir() + "/fifo"
	c := Command{Args: []string{"sh", "-c", script, fifo}, Timeout: time.Minute, Stdout: w, Stderr: io.Discard}
	var output tail
	if err := c.Run(t.Context(), &output); err == nil || output.String() != "failed\n" {
		t.Errorf("output %q, error %v", &output, err)
	}
	if err := os.WriteFile(fifo, []byte("\n"), 0); err != nil {
		t.Fatal(err)
	}
	_ = r.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadFull(r, make([]byte, len("daemon"))); err != nil {
		t.Error(err)
	}
}
