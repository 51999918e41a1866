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
	err = c.Run(t.Context())
	_ = w.Close()
	if out, _ := io.ReadAll(r); len(out) > 0 || !strings.Contains(fmt.Sprint(err), "--command-timeout") {
		t.Errorf("output %q, error %v", out, err)
	}
}
