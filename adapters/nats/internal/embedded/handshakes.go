package embedded

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// TLS handshakes in a second. They take processor time from the member, which runs in the same container.
const (
	handshakesPerProcessor = 500
	leastHandshakes        = 50
)

// limitHandshakes sets nats-server's connection_rate_limit, which works only if it comes from a configuration's text. It
// overwrites the other options for TLS.
func limitHandshakes(o *server.Options) error {
	return o.ProcessConfigString(fmt.Sprintf("tls { connection_rate_limit: %d }", handshakeRate(os.DirFS("/"), runtime.GOMAXPROCS(0))))
}

// handshakeRate returns the limit for a process. It reads the quotas of its cgroups, because Go rounds them up.
func handshakeRate(root fs.FS, processors int) int {
	read := func(dir, file string) string {
		text, _ := fs.ReadFile(root, path.Join(dir, file)) // a missing file sets no quota
		return strings.TrimSpace(string(text)) + " "
	}
	rate := processors * handshakesPerProcessor
	for line := range strings.Lines(read("proc/self", "cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(fields) < 3 || fields[1] != "" && !slices.Contains(strings.Split(fields[1], ","), "cpu") {
			continue
		}
		for dir := path.Join("sys/fs/cgroup", fields[1], fields[2]); strings.HasPrefix(dir, "sys/fs/cgroup"); dir = path.Dir(dir) {
			var quota, period int64
			_, err := fmt.Sscan(read(dir, "cpu.max")+read(dir, "cpu.cfs_quota_us")+read(dir, "cpu.cfs_period_us"), &quota, &period)
			if err == nil && quota > 0 && period > 0 {
				rate = min(rate, int(handshakesPerProcessor*quota/period))
			}
		}
	}
	return max(rate, leastHandshakes)
}
