package embedded

import (
	"testing"
	"testing/fstest"

	"github.com/nats-io/nats-server/v2/server"
)

func TestHandshakeRateFollowsTheQuota(t *testing.T) {
	for want, files := range map[int]map[string]string{
		1000: {"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "max 100000\n"},
		250:  {"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/cpu.max": "50000 100000\n"},
		50:   {"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "1000 100000\n"},
		125: {
			"proc/self/cgroup":                           "2:memory:/a\n1:cpu,cpuacct:/a\n",
			"sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": "25000\n", "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us": "100000\n",
		},
	} {
		root := fstest.MapFS{}
		for name, text := range files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := handshakeRate(root, 2); got != want {
			t.Errorf("%v: %d handshakes a second, want %d", files, got, want)
		}
	}
}

func TestServerTakesTheHandshakeRate(t *testing.T) {
	options := &server.Options{Port: 7, JetStream: true}
	noError(t, limitHandshakes(options))
	if options.TLSRateLimit < leastHandshakes || options.Port != 7 || !options.JetStream {
		t.Errorf("the options are %+v", options)
	}
}
