//go:build slow && linux

package owners

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

const memoryLimit = 256 << 20

// member is a secured server with all ports.
type member struct {
	*testcluster.Server
	t     *testing.T
	admin *team        // has no space
	limit int64        // of the memory of the server and its frontends
	peak  atomic.Int64 // of that memory
}

func startMember(t *testing.T, grove string, limit int64, flags []string) *member {
	m := newMember(t, grove, limit)
	m.start(flags...)
	m.addAdmin()
	frontends, err := m.Frontends()
	must(t, err)
	t.Cleanup(repeat(20*time.Millisecond, func() bool { return m.enforceLimit(frontends) }))
	return m
}

func newMember(t *testing.T, grove string, limit int64) *member {
	cluster, err := testcluster.New(testcluster.Options{Program: grove, Dir: t.TempDir(), Servers: 1})
	must(t, err)
	t.Cleanup(cluster.Close)
	m := &member{Server: cluster.Servers[0], t: t, limit: limit}
	t.Cleanup(m.report)
	return m
}

func (m *member) start(flags ...string) {
	must(m.t, m.Start(slices.Concat([]string{
		fmt.Sprintf("--memory.limit=%dMiB", m.limit>>20), "--data.min_free=80MiB",
		"--listen.http=" + m.HTTP, "--etcd.listen=" + m.Etcd, "--nats.listen=" + m.NATS, "--nats.account_streams",
		"--sasl.users=super:" + password, "--zookeeper.require=sasl",
		"--zookeeper.max_per_address=0", // both teams have one address, as behind a proxy
	}, flags)...))
	must(m.t, m.AwaitServing(m.t.Context()))
}

// addAdmin adds the administrator, and waits until all ports serve.
func (m *member) addAdmin() {
	m.admin = m.logIn("super", "").addAccount("admin", access.AdminRole)
	eventually(m.t, func() (string, bool) {
		states := m.admin.page(m.api("frontends"))
		return "NATS or etcd's port does not start: " + states, strings.Count(states, `"state":"running"`) == 2
	})
}

// enforceLimit does the job of a cgroup: it kills a server that passes the limit together with its frontends.
func (m *member) enforceLimit(frontends []int) (within bool) {
	own := testcluster.Memory(m.Pid())
	all := own
	for _, pid := range frontends {
		used := testcluster.Memory(pid)
		if used == 0 {
			m.t.Error("a frontend has ended")
			return false
		}
		all += used
	}
	m.peak.Store(max(m.peak.Load(), all))
	if all > m.limit {
		m.t.Errorf("the server has %d MiB, and its frontends %d MiB", own>>20, (all-own)>>20)
		_ = m.Signal(os.Kill) // it may have exited meanwhile
	}
	return all <= m.limit
}

func (m *member) report() {
	m.t.Logf("the member had at most %d MiB", m.peak.Load()>>20)
	program.ShowLog(m.t, m.LogFile())
}

func (m *member) api(route string) string { return "http://" + m.HTTP + "/v1/" + route }

// noteUses adds the resources of which an owner has some to a set. It reports false if it has failed the test.
func (m *member) noteUses(owner string, listed *sync.Map) bool {
	var answer struct{ Uses []usage.Use }
	page, err := m.admin.send(m.t.Context(), "GET", m.api("uses"), "")
	if err != nil || json.Unmarshal([]byte(page), &answer) != nil {
		m.t.Errorf("the administrator gets no list of uses: %v %s", err, page)
		return false
	}
	for _, use := range answer.Uses {
		if !hasStory(use.Resource) {
			m.t.Errorf("the server reports the resource %s, which has no story", use.Resource)
			return false
		}
		if use.User+use.Space == owner && use.Amount > 0 {
			listed.Store(use.Resource, true)
		}
	}
	return true
}

// expectWarning waits until the doctor and the metrics name an owner.
func (m *member) expectWarning(resource usage.Resource, owner string) {
	for url, pattern := range map[string]string{
		m.api("doctor"):                  `%[2]s is at \d+ %% of its limit of %[1]s:`,
		"http://" + m.Admin + "/metrics": `grove_owner_limit\{resource="%s",.*"%s"`,
	} {
		line := regexp.MustCompile(fmt.Sprintf(pattern, resource, regexp.QuoteMeta(owner)))
		eventually(m.t, func() (string, bool) {
			return fmt.Sprintf("%s lacks %s; the uses are %s", url, line, m.admin.page(m.api("uses"))), line.MatchString(m.admin.page(url))
		})
	}
}
