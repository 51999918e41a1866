package zookeeper

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/monitor"
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
)

// Protocol is the version of ZooKeeper whose protocol is spoken. Clients and monitors look for it.
const Protocol = monitor.Protocol

// CheckWords reports whether a list is good for Config.Words: names of four-letter words, or "*" for all that there are.
func CheckWords(list []string) error { return monitor.CheckWords(list) }

// DefaultWords returns the four-letter words that only read and make no list. Every client may send a word, and a list of a
// million watches takes half a gigabyte.
func DefaultWords() []string { return monitor.DefaultWords() }

// Answers reports whether a server with this configuration answers a four-letter word.
func (c Config) Answers(word string) bool { return c.whitelist()[word] }

func (c Config) whitelist() monitor.Whitelist {
	return monitor.NewWhitelist(monitor.WhitelistConfig{
		Words: c.Words, RequiresLogin: len(c.Require) > 0, ReadOnly: c.ReadOnly, HasDataDir: c.About.DataDir != "",
	})
}

// AdminServer answers the commands of Apache ZooKeeper's AdminServer, which monitoring programs read over HTTP. It answers
// for the Servers of one process. Names and values are ZooKeeper's. It has no commands that change something or that
// describe a Java machine.
type AdminServer struct {
	Plain, Secure *Server // at least one of them is not nil
}

// Commands returns the names of all commands.
func (AdminServer) Commands() []string { return monitor.Commands() }

// Answer returns the values of a command. The command may have its short name, such as mntr for monitor. The error says why
// there is no answer, in ZooKeeper's words where it has some.
func (a AdminServer) Answer(ctx context.Context, host sdk.Host, name string) (map[string]any, error) {
	return a.admin().Answer(ctx, host, name)
}

// Numbers returns those values of the command monitor that are numbers, or nil while the host does not serve.
func (a AdminServer) Numbers(ctx context.Context, host sdk.Host) map[string]float64 {
	return a.admin().Numbers(ctx, host)
}

// Top counts what clients do for a while, or until ctx ends. Counting paths slows each request a little, so the Servers
// count them only during a call with withPaths.
func (a AdminServer) Top(ctx context.Context, during time.Duration, withPaths bool) Top {
	return topOf(a.admin().Top(ctx, during, withPaths))
}

func (a AdminServer) admin() (admin monitor.Admin) {
	if a.Plain != nil {
		admin.Plain = a.Plain.monitor
	}
	if a.Secure != nil {
		admin.Secure = a.Secure.monitor
	}
	return admin
}

// newMonitor returns the monitor that reports on a Server.
func newMonitor(s *Server) *monitor.Monitor {
	c := &s.cfg
	var directory func() monitor.Directory
	if c.Directory != nil {
		directory = func() monitor.Directory { return monitor.Directory(c.Directory()) }
	}
	return monitor.New(monitor.Config{
		Words: c.whitelist(), Timeout: c.HandshakeTimeout, TLS: c.TLS != nil, ReadOnly: c.ReadOnly,
		MaxConnections: c.MaxConnections, MaxPerAddress: c.MaxPerAddress, About: monitor.About(c.About), Directory: directory,
	}, monitoredPort{s}, &s.stats)
}

// monitoredPort implements monitor.Port, without adding exported methods to Server.
type monitoredPort struct{ s *Server }

func (p monitoredPort) Listening() (address string, since time.Time) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return p.s.where, p.s.since
}

func (p monitoredPort) Connections() (list []*stats.Conn) {
	p.s.mu.Lock()
	for c, active := range p.s.conns {
		if active {
			list = append(list, c.stats)
		}
	}
	p.s.mu.Unlock()
	slices.SortFunc(list, func(a, b *stats.Conn) int { return a.Opened.Compare(b.Opened) })
	return list
}
