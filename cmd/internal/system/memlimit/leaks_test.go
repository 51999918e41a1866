package memlimit

import (
	"fmt"
	"testing"
	"testing/fstest"
	"time"
)

// In a container of 512 MiB, the script 7 has started the frontend 8. The frontend 9 always uses 10 MiB.
func TestFrontendLeaksOnlyIfItCausesTheShortage(t *testing.T) {
	type ramp [2]int64 // MiB at the start, and after 100 s
	for name, test := range map[string]struct {
		frontend, data, others ramp
		leaks                  bool
	}{
		"leak without data":            {frontend: ramp{10, 490}, leaks: true},
		"leak beside little data":      {frontend: ramp{10, 400}, data: ramp{50, 50}, leaks: true},
		"leak beside much data":        {frontend: ramp{10, 120}, data: ramp{155, 155}, leaks: true},
		"leak beside growing data":     {frontend: ramp{10, 240}, data: ramp{100, 120}, leaks: true},
		"too large from the start":     {frontend: ramp{380, 380}, data: ramp{50, 50}, leaks: true},
		"growth that fits":             {frontend: ramp{10, 300}, data: ramp{20, 20}},
		"data fills the memory":        {frontend: ramp{150, 150}, data: ramp{0, 130}},
		"frontend copies the data":     {frontend: ramp{10, 150}, data: ramp{0, 140}},
		"load beside full data":        {frontend: ramp{10, 150}, data: ramp{185, 185}},
		"small frontend grows":         {frontend: ramp{10, 60}, data: ramp{165, 165}},
		"another program takes memory": {frontend: ramp{100, 110}, data: ramp{50, 50}, others: ramp{0, 300}},
	} {
		root, runtime := container(512), &fakeRuntime{}
		write := func(file string, words ...any) { root[file] = &fstest.MapFile{Data: fmt.Appendln(nil, words...)} }
		write("proc/7/task/7/children", 8)
		write("proc/9/status", "RssAnon:", 10<<10)
		w := New(Config{Root: root, Runtime: runtime, Logger: discard})
		detector, leak, found := NewLeakDetector(w), Leak{}, false
		for second := int64(0); second <= 100 && !found; second++ {
			now := func(r ramp) int64 { return r[0]*mib + (r[1]-r[0])*mib*second/100 }
			write("proc/8/status", "RssAnon:", now(test.frontend)>>10)
			write("sys/fs/cgroup/memory.stat", "anon", now(test.frontend)+now(test.others)+20*mib)
			runtime.live = now(test.data) + 10*mib
			runtime.Collect()
			if w.Budget(now(test.data)).Capacity <= now(test.data) && test.leaks {
				t.Errorf("%s: the server refuses writes after %d s", name, second)
				break
			}
			w.Measure()
			age := time.Duration(second) * time.Second
			leak, found = detector.Check(map[int]time.Duration{7: age, 9: age})
		}
		if found != test.leaks || found && (leak.PID != 7 || leak.Limit != 512*mib) {
			t.Errorf("%s: found %v, %+v", name, found, leak)
		}
	}
}

// A frontend loads 90 MiB, and forks two workers.
func TestPagesOfForkedWorkersCountOnce(t *testing.T) {
	root := fstest.MapFS{"proc/self/task/1/children": {Data: []byte("7")}, "proc/7/task/7/children": {Data: []byte("8 9")}}
	for _, pid := range []string{"7", "8", "9"} {
		root["proc/"+pid+"/status"] = &fstest.MapFile{Data: []byte("RssAnon: 92160 kB")}
		root["proc/"+pid+"/smaps_rollup"] = &fstest.MapFile{Data: []byte("Pss_Anon: 30720 kB")}
	}
	if got := (system{root: root}).frontends(); got != 90*mib {
		t.Errorf("%d MiB, want 90", got/mib)
	}
}
