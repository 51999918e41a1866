package memlimit

import (
	"io/fs"
	"math"
	"strings"
)

// FeedShare divides the memory limit into the bytes of the large transactions that are on their way to one frontend.
const FeedShare = 10

// besideFrontends returns a limit for the collector that leaves the frontends the memory that they use, and that for a
// large transaction. It takes only garbage from the server, so a large frontend cannot keep the collector busy.
func (w *Watcher) besideFrontends(bounds []bound, used, live int64) int64 {
	limit := int64(math.MaxInt64)
	for _, b := range bounds {
		if b.source == sourceKey { // the kernel counts the frontends for the other limits
			b.others = used
		}
		if b.source != sourceGo && (w.cfg.NATS || used > 0) {
			limit = min(limit, (b.heap(w.cfg.NATS)-b.limit/FeedShare)/10*9)
		}
	}
	return max(limit, live/4*5+2*idleBytes)
}

// The NATS process can grow to these sizes within a second, which is too fast for a measurement.
const (
	busyNATSBytes   = 96 * mib // with the shared stream, and the logins and consumers of a large user
	busyStreamBytes = 32 * mib // for each stream of an account
)

// PlanStreams keeps memory free for so many streams of accounts, from the next measurement on.
func (w *Watcher) PlanStreams(count int) {
	switch {
	case w == nil:
	case count == 0:
		w.planned.Store(0)
	default:
		w.planned.Store(min(busyNATSBytes+busyStreamBytes*int64(count), mostNATS))
	}
}

// usable returns the heap that a limit leaves beside frontends of so many bytes, or beside those that are planned. They
// count with at most twice the share of NATS, so the data still fits beside a large plugin.
func (w *Watcher) usable(b bound, frontends int64) int64 {
	if w.cfg.NATS {
		b.others = max(b.others, min(max(frontends, w.planned.Load()), 2*b.natsShare()))
	}
	return b.heap(w.cfg.NATS)
}

// frontends returns the resident bytes of the server's descendants.
func (s system) frontends() (bytes int64) {
	for _, child := range s.children("self") {
		bytes += s.resident(child)
	}
	return bytes
}

// resident returns the resident bytes of a process and its descendants, without mapped files. A page that forked processes
// share counts once.
func (s system) resident(pid string) (bytes int64) {
	tree := []string{pid}
	for i := 0; i < len(tree); i++ {
		tree = append(tree, s.children(tree[i])...)
	}
	for _, process := range tree {
		var kib int64
		if len(tree) > 1 { // the kernel visits every page for this file, and a single process shares nothing
			kib = field(s.read("proc/"+process+"/smaps_rollup"), "Pss_Anon:")
		}
		if kib == 0 { // also before Linux 5.3, and for the process of another user
			kib = field(s.read("proc/"+process+"/status"), "RssAnon:")
		}
		bytes += kib << 10
	}
	return bytes
}

func (s system) children(pid string) (pids []string) {
	threads, _ := fs.ReadDir(s.root, "proc/"+pid+"/task") // other systems than Linux have none
	for _, thread := range threads {
		pids = append(pids, strings.Fields(s.read("proc/"+pid+"/task/"+thread.Name()+"/children"))...)
	}
	return pids
}
