//go:build slow && linux

package owners

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
)

var (
	firstSeed = flag.Int("seed", 27, "of the first round of large requests")
	seeds     = flag.Int("seeds", 2, "rounds of large requests")
	inCgroup  = flag.Bool("cgroup", false, "send the large requests to a member in a cgroup of 512 MiB, which needs root")
)

// TestRequestsStayWithinTheMemory lets the owner of a space send large requests, which the member may apply or refuse. Each
// seed has a new member, so -seed N -seeds 1 repeats a round.
func TestRequestsStayWithinTheMemory(t *testing.T) {
	grove := program.Grove(t)
	t.Run("small", func(t *testing.T) { // so that a refusal in another round is not a mistake of the test
		r := newRound(t, grove, smallShape)
		for _, request := range slices.Concat(large, comparing, repeated, deleting) {
			must(t, r.fill())
			if err := request.send(r, t.Context(), 0); err != nil {
				t.Errorf("%s: %v", request.name, err)
			}
		}
	})
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := newRound(t, grove, drawShape(seed, roundLimit()))
			t.Logf("%+v", r.shape)
			for _, request := range comparing { // before the member is full
				r.repeat(request, 1)
			}
			r.step("fill", r.fill)
			t.Log(r.Nodes, "nodes fit")
			for _, request := range deal(large, seed, len(large)) {
				r.repeat(request, 1)
			}
			for _, request := range deal(repeated, seed, 2) {
				r.repeat(request, request.repetitions(r.shape))
			}
			r.step("fill again", r.fill) // the member now writes a snapshot, if the nodes are large
			r.repeat(deal(deleting, seed, 1)[0], 1)
			r.step("replay", r.replay)
		})
	}
}

func roundLimit() int64 {
	if *inCgroup {
		return 512 << 20
	}
	return memoryLimit
}

// deal returns the requests of a seed. Successive seeds take them from one shuffled list, so a few seeds send all requests.
func deal(all []request, seed, count int) (hand []request) {
	for n := (seed - 1) * count; n < seed*count; n++ {
		order := rand.New(rand.NewPCG(uint64(n/len(all)), 1)).Perm(len(all))
		hand = append(hand, all[order[n%len(all)]])
	}
	return hand
}

// round is a member with one team, whose nodes and requests have one shape.
type round struct {
	*team
	shape
	flags  []string
	cgroup *cgroup // nil for none
	acls   [2][]sdk.ACL
	data   []byte
	began  int64 // a zxid before the first node
	traced int   // bytes of the log that peakHeap has read
}

func newRound(t *testing.T, grove string, s shape) *round {
	r := &round{shape: s, flags: []string{"--nats.requests", "--nats.writes=/etcd/**"}}
	if *inCgroup {
		r.cgroup = newCgroup(t, roundLimit())
	}
	m := newMember(t, grove, roundLimit())
	m.Env = []string{"GODEBUG=gctrace=1"}
	if r.cgroup != nil {
		m.Prepare, r.flags = r.cgroup.enter, append(r.flags, "--memory.limit=")
	}
	m.start(r.flags...)
	t.Cleanup(repeat(20*time.Millisecond, m.measure))
	m.addAdmin()
	r.team = m.addTeam("team")
	r.prepare()
	return r
}

// measure notes the peak of the server and its frontends. It protects the machine from a server that has no cgroup.
func (m *member) measure() bool {
	all := testcluster.Memory(m.Pid())
	if all > 2*m.limit {
		_ = m.Signal(os.Kill) // it may have exited meanwhile
	}
	frontends, _ := m.Frontends() // a server that does not run has none
	for _, pid := range frontends {
		all += testcluster.Memory(pid)
	}
	m.peak.Store(max(m.peak.Load(), all))
	return true
}

// step runs a part of the round, which may end with a refusal. Then it checks the property.
func (r *round) step(name string, run func() error) {
	began := time.Now()
	err := run()
	r.awaitWrite()
	heap, reserved := r.peakHeap(), r.reserved()
	r.t.Logf("%s: %.1f s, heap %d MiB, then: %.200s", name, time.Since(began).Seconds(), heap>>20,
		longPath.ReplaceAllString(fmt.Sprint(err), "…"))
	switch {
	case r.cgroup != nil && r.cgroup.hasKilled():
		r.t.Fatalf("%s: the kernel has killed a process of the member for lack of memory", name)
	case heap > reserved:
		r.t.Fatalf("%s: the live heap reaches %d MiB, and the member has reserved %d MiB", name, heap>>20, reserved>>20)
	case !r.Running():
		r.t.Fatalf("%s: the member has died", name)
	}
}

// reserved returns the part of the limit that the member has for its heap. NATS needs its share only for a stream.
func (r *round) reserved() int64 {
	const code, idleFrontends = 16 << 20, 24 << 20
	if r.Stream {
		return r.limit - code - r.limit/4
	}
	return r.limit - code - idleFrontends
}

// awaitWrite waits until the member has applied a further write, or has died. A full member still accepts a delete.
func (r *round) awaitWrite() {
	eventually(r.t, func() (string, bool) {
		ctx, cancel := context.WithTimeout(r.t.Context(), hang)
		defer cancel()
		_, err := r.team.send(ctx, "DELETE", r.api("node?path="+r.path("missing")), "")
		return fmt.Sprint("the member does not answer: ", err), !r.Running() || err != nil && notFound.MatchString(err.Error())
	})
}

var (
	longPath = regexp.MustCompile(`(/?(a{9,}|b{9,}|d{9,})|/d+\b)+`)
	notFound = regexp.MustCompile(`^404 `)
	liveHeap = regexp.MustCompile(`(?m)^gc \d+ .* (\d+->\d+->\d+) MB`)
)

// peakHeap returns the most bytes that a collection has found alive since the last call. Unlike the resident memory, they
// do not depend on how soon the collector gets a processor.
func (r *round) peakHeap() (peak int64) {
	log := readFile(r.t, r.LogFile())
	for _, found := range liveHeap.FindAllStringSubmatch(log[r.traced:], -1) {
		var start, end, marked int64
		_, err := fmt.Sscanf(found[1], "%d->%d->%d", &start, &end, &marked)
		must(r.t, err)
		peak = max(peak, (marked-(end-start))<<20) // a collection also marks all that is allocated while it runs
	}
	if r.traced == 0 && peak == 0 {
		r.t.Fatal("the log has no trace of the collector")
	}
	r.traced = len(log)
	return peak
}

// repeat is a step that sends a request so many times, or until the first error.
func (r *round) repeat(request request, times int) {
	r.step(request.name, func() (err error) {
		for i := 0; i < times && err == nil; i++ {
			ctx, cancel := context.WithTimeout(r.t.Context(), hang)
			err = request.send(r, ctx, i)
			cancel()
		}
		return err
	})
}

// replay kills the member, which then applies its log again.
func (r *round) replay() error {
	r.Kill()
	r.start(r.flags...)
	return nil
}
