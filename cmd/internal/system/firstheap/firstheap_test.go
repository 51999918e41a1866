package firstheap

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
)

func read(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

var garbage []byte

// The test needs a process that has not collected yet, so it runs itself.
func TestOnlyTheFirstCollectionIsPostponed(t *testing.T) {
	if os.Getenv("FIRSTHEAP_CHILD") != "" {
		for range 10 << 10 {
			garbage = make([]byte, 1<<10)
		}
		fmt.Println("collections after 10 MiB:", read("/gc/cycles/total:gc-cycles"))
		for i := 0; i < 10_000 && read("/gc/gogc:percent") == percent; i++ {
			runtime.GC()
		}
		fmt.Println("percent:", read("/gc/gogc:percent"))
		return
	}
	for gogc, want := range map[string]string{"": "collections after 10 MiB: 0\npercent: 100\n", "50": "percent: 50\n"} {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
		child.Env = append(os.Environ(), "FIRSTHEAP_CHILD=1", "GOGC="+gogc, "GOMEMLIMIT=off")
		out, err := child.CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("with GOGC=%s: %v, %s", gogc, err, out)
		}
	}
}
