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
func (w *Watcher) besideFrontends(bounds []bound, live int64) int64 {
	limit, used := int64(math.MaxInt64), int64(0)
	for _, b := range bounds {
		if b.source == sourceKey { // the kernel counts the frontends for the other limits
			b.others = w.system.frontends()
			used = b.others
		}
		if b.source != sourceGo && (w.cfg.NATS || used > 0) {
			limit = min(limit, (b.heap(w.cfg.NATS)-b.limit/FeedShare)/10*9)
		}
	}
	return max(limit, live/4*5+2*idleBytes)
}

// frontends returns the resident bytes of the server's child processes, without mapped files.
func (s system) frontends() (bytes int64) {
	threads, _ := fs.ReadDir(s.root, "proc/self/task") // other systems than Linux have none
	for _, thread := range threads {
		for child := range strings.FieldsSeq(s.read("proc/self/task/" + thread.Name() + "/children")) {
			bytes += field(s.read("proc/"+child+"/status"), "RssAnon:") << 10
		}
	}
	return bytes
}
