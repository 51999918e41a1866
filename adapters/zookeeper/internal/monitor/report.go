package monitor

import (
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
)

// Protocol is the version of ZooKeeper whose protocol Grove speaks.
const Protocol = "3.9.0"

// report holds the facts for one answer, and the text that was written so far. Each word has a method of its name.
type report struct {
	strings.Builder
	cfg      *Config
	port     Port
	counters []*stats.Port // of the ports that the answer covers; one for a four-letter word
	conns    []*stats.Conn // the open connections of those ports
	asker    *stats.Conn   // the connection that sent the word; nil for a command of Admin
	status   sdk.Status
	outage   sdk.Outage

	sessions []sdk.SessionState // only for the words that list
	levels   sdk.FeatureLevels  // only for conf and memb
	states   []sdk.MemberState  // only for memb

	values map[string]any // if it is not nil, the method value also stores there what it writes
}

// line writes one formatted line.
func (r *report) line(format string, args ...any) { fmt.Fprintf(r, format+"\n", args...) }

// version returns ZooKeeper's version followed by Grove's, such as "3.9.0-grove-v1.2.0".
func (r *report) version() string {
	if v := strings.Trim(r.cfg.About.Version, "()"); v != "" {
		return Protocol + "-grove-" + v
	}
	return Protocol + "-grove"
}

// versionAndBuild returns the version with the build time, which monitoring programs expect in srvr and stat.
func (r *report) versionAndBuild() string {
	if built := r.cfg.About.Built; !built.IsZero() {
		return r.version() + ", built on " + built.UTC().Format("2006-01-02 15:04 MST")
	}
	return r.version()
}

// totals returns what all connections did since srst, and how many requests wait for their replies.
func (r *report) totals() (total stats.Totals, outstanding int64) {
	for _, port := range r.counters {
		closed := port.Closed()
		total.Add(&closed)
	}
	for _, c := range r.conns {
		state := c.State()
		total.Add(&state.Share)
		outstanding += state.Outstanding
	}
	return total, outstanding
}

// uptime returns how long the port has been open.
func (r *report) uptime() time.Duration {
	_, since := r.port.Listening()
	return time.Since(since)
}

// mode returns ZooKeeper's name for the role of the server.
func (r *report) mode() string {
	switch {
	case !r.status.Serving:
		return "read-only"
	case len(r.status.Members) == 1:
		return "standalone"
	}
	return string(r.status.Role)
}

func (r *report) ruok() { r.WriteString("imok") }

func (r *report) isro() {
	switch {
	case r.status.Serving:
		r.WriteString("rw")
	case r.cfg.ReadOnly && (r.outage == sdk.NoOutage || r.outage.Leaderless()):
		r.WriteString("ro")
	default:
		r.WriteString("null")
	}
}

func (r *report) srvr() {
	r.line("Zookeeper version: %s", r.versionAndBuild())
	r.serverSummary()
}

// serverSummary writes the lines that srvr and stat have in common.
func (r *report) serverSummary() {
	total, outstanding := r.totals()
	r.line("Latency min/avg/max: %d/%s/%d", total.Min.Milliseconds(), formatDecimal(total.MeanMillis()), total.MaxMillis())
	r.line("Received: %d", total.Received)
	r.line("Sent: %d", total.Sent)
	r.line("Connections: %d", len(r.conns))
	r.line("Outstanding: %d", outstanding)
	r.line("Zxid: %#x", r.status.Zxid)
	r.line("Mode: %s", r.mode())
	r.line("Node count: %d", r.status.Nodes)
}

// conf writes the configuration of the server.
func (r *report) conf() {
	where, _ := r.port.Listening()
	plain, secure := portOf(where), "-1"
	if r.cfg.TLS {
		plain, secure = secure, plain
	}
	about := r.cfg.About
	r.line("clientPort=%s", plain)
	r.line("secureClientPort=%s", secure)
	if about.DataDir != "" {
		bytes := dirSize(about.DataDir)
		r.line("dataDir=%s", about.DataDir)
		r.line("dataDirSize=%d", bytes)
		r.line("dataLogDir=%s", about.DataDir)
		r.line("dataLogSize=%d", bytes)
	}
	r.line("maxClientCnxns=%d", r.cfg.MaxPerAddress)
	r.line("maxCnxns=%d", r.cfg.MaxConnections)
	if about.MaxTimeout > 0 {
		r.line("minSessionTimeout=%d", about.MinTimeout.Milliseconds())
		r.line("maxSessionTimeout=%d", about.MaxTimeout.Milliseconds())
	}
	r.line("clientPortListenBacklog=-1")
	r.line("serverId=%s", r.status.NodeID)
	r.membership()
	r.featureLevels()
}

// membership writes the members of the cluster. As in ZooKeeper, a single server has no such lines.
func (r *report) membership() {
	if len(r.status.Members) < 2 {
		return
	}
	peerType := 0
	if r.status.Role == sdk.RoleObserver {
		peerType = 1
	}
	r.line("peerType=%d", peerType)
	r.line("membership: ")
	for _, m := range r.status.Members {
		role := "participant"
		if m.Observer {
			role = "observer"
		}
		r.line("server.%s=%s:%s;%s", m.ID, m.Addr, role, m.Clients)
	}
}

// featureLevels writes lines that ZooKeeper does not have.
func (r *report) featureLevels() {
	if r.levels.Cluster == 0 {
		return
	}
	r.line("featureLevel=%d", r.levels.Cluster)
	for _, id := range slices.Sorted(maps.Keys(r.levels.Members)) {
		r.line("featureLevel.%s=%d", id, r.levels.Members[id])
	}
}

// dirs writes the same size twice, because snapshots and log share one directory.
func (r *report) dirs() {
	bytes := dirSize(r.cfg.About.DataDir)
	r.line("datadir_size: %d", bytes)
	r.line("logdir_size: %d", bytes)
}

// envi writes the environment of the process, without the values that only a Java machine has.
func (r *report) envi() {
	r.line("Environment:")
	r.line("zookeeper.version=%s", r.version())
	if host, err := os.Hostname(); err == nil {
		r.line("host.name=%s", host)
	}
	r.line("go.version=%s", runtime.Version())
	r.line("os.name=%s", runtime.GOOS)
	r.line("os.arch=%s", runtime.GOARCH)
	if release := kernelRelease(); release != "" {
		r.line("os.version=%s", release)
	}
	if who, err := user.Current(); err == nil {
		r.line("user.name=%s", who.Username)
		r.line("user.home=%s", who.HomeDir)
	}
	if dir, err := os.Getwd(); err == nil {
		r.line("user.dir=%s", dir)
	}
}

// srst resets the totals of the port.
func (r *report) srst() {
	for _, port := range r.counters {
		port.ResetClosed()
	}
	for _, c := range r.conns {
		c.ResetShare()
	}
	r.line("Server stats reset.")
}

// portOf returns the port of an address, such as "2181", or the whole address if it has none.
func portOf(address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return port
}

// dirSize returns the bytes of all files below dir. It skips files that are deleted meanwhile.
func dirSize(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

// formatDecimal formats a number as Java does, with one to four decimal places: "0.0", "1.25".
func formatDecimal(v float64) string {
	text := strings.TrimRight(strconv.FormatFloat(v, 'f', 4, 64), "0")
	if strings.HasSuffix(text, ".") {
		text += "0"
	}
	return text
}
