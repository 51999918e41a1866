package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// pluginStartTimeout is the longest time that the banner waits for plugins to start.
const pluginStartTimeout = 5 * time.Second

// exampleNode is the node that the suggested commands write and read.
const exampleNode = "/path/to/node"

// banner prints what a user needs after the start: the server's addresses, and first commands to try. It ignores write
// errors, because the server works without standard output.
type banner struct {
	out          io.Writer
	ports        *listeners
	host         sdk.Host
	acl          func(path string) []sdk.ACL // returns nil for a missing node
	pluginStates func() []plugins.State
	pluginCount  int // the length of pluginStates once the supervisor has begun to start all plugins
}

// print says at once that the server starts. It prints the rest when the server serves or is retired, unless ctx ends.
func (b *banner) print(ctx context.Context, cfg *config.Config) {
	fmt.Fprintf(b.out, "Grove starts member %s with the data directory %s\n", cfg.NodeID, cfg.DataDir)
	var status sdk.Status
	settled := func() bool {
		status, _ = b.host.Status(ctx)
		return status.Serving || status.Why == replica.Retired.Error()
	}
	if !settled() && len(cfg.Members) > 1 {
		line := "It waits until the cluster has a leader"
		if status.Term == 0 {
			line += ". A new cluster first waits for all of " + formatMembers(cfg.Members)
		}
		fmt.Fprintln(b.out, line)
	}
	if !poll(ctx, settled) {
		return
	}
	if !status.Serving {
		fmt.Fprintf(b.out, "It serves no clients, because %s\n", status.Why)
		return
	}
	states := b.awaitPlugins(ctx)
	b.printAddresses(states)
	b.printCommands(cfg, states)
}

// awaitPlugins returns the states of the plugins when none is starting any more, or after pluginStartTimeout.
func (b *banner) awaitPlugins(ctx context.Context) []plugins.State {
	ctx, cancel := context.WithTimeout(ctx, pluginStartTimeout)
	defer cancel()
	starting := func(p plugins.State) bool { return p.State == plugins.Starting }
	poll(ctx, func() bool {
		states := b.pluginStates()
		return len(states) == b.pluginCount && !slices.ContainsFunc(states, starting)
	})
	return b.pluginStates()
}

// printAddresses prints a table of the open ports and the plugins.
func (b *banner) printAddresses(states []plugins.State) {
	var text strings.Builder // one write, so that no line of the log gets into a row
	table := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	row := func(port net.Listener, format string) {
		if port != nil {
			fmt.Fprintf(table, format, port.Addr())
		}
	}
	fmt.Fprintln(table)
	row(b.ports.zookeeper, "  ZooKeeper clients\t%s\n")
	row(b.ports.zookeeperTLS, "  ZooKeeper clients, TLS\t%s\n")
	if b.ports.adminHasTLS() {
		row(b.ports.admin, "  admin, TLS\thttps://%s\t/healthz /readyz /metrics /status\n")
	} else {
		row(b.ports.admin, "  admin\thttp://%s\t/healthz /readyz /metrics /status\n")
	}
	row(b.ports.http, "  console, HTTP API\thttp://%s\t/v1/openapi.json\n")
	row(b.ports.httpTLS, "  console, HTTP API, TLS\thttps://%s\t/v1/openapi.json\n")
	row(b.ports.peer, "  other members\t%s\n")
	for _, p := range states {
		fmt.Fprintf(table, "  %s (plugin)\t%s\n", p.Name, describePlugin(p))
	}
	_ = table.Flush()
	fmt.Fprintln(b.out, text.String())
}

// printCommands prints commands that work with this server. They have no --server if it listens on the default address.
func (b *banner) printCommands(cfg *config.Config, states []plugins.State) {
	if cfg.CloseRoot || cfg.LoginRequired() || !own.IsOpen(b.acl("/")) { // the commands below would be refused
		fmt.Fprintln(b.out, "Check it, with the profile of your login:\n  grove --profile FILE doctor\nCtrl-C stops the server.")
		return
	}
	flags := ""
	if address := b.ports.clientAddress(); address != config.Default().Listen.ZooKeeper {
		flags = " --server " + address
	}
	if b.ports.zookeeper == nil {
		flags += " --tls"
	}
	write := "create -p"
	if len(b.acl(exampleNode)) > 0 {
		write = "set"
	}
	fmt.Fprintf(b.out, "Try it:\n  grove%s %s %s \"Hello, Zookeeper!\"\n  grove%[1]s get %[3]s\n", flags, write, exampleNode)
	if command := tailCommand(cfg.NATS.Subject, states); command != "" {
		fmt.Fprintf(b.out, "  %s\n", command)
	}
	fmt.Fprintln(b.out, "Ctrl-C stops the server.")
}

func formatMembers(members []config.Member) string {
	var list []string
	for _, m := range members {
		list = append(list, m.ID+"="+m.Addr)
	}
	return strings.Join(list, " ")
}

// describePlugin returns the address of a running plugin. For another plugin it returns the state and the last error.
func describePlugin(p plugins.State) string {
	if p.State == plugins.Running {
		return p.Where
	}
	reason, _, _ := strings.Cut(p.LastError, "\n")
	return strings.TrimSuffix(p.State+": "+reason, ": ")
}

// tailCommand returns the command that prints the published changes, or "" if the NATS frontend is not running.
func tailCommand(subject string, states []plugins.State) string {
	i := slices.IndexFunc(states, func(p plugins.State) bool { return p.Name == "nats" && p.State == plugins.Running })
	if i < 0 {
		return ""
	}
	url, _, _ := strings.Cut(states[i].Where, " ") // the rest says which other server publishes
	if url == nats.DefaultURL {
		return fmt.Sprintf("grove nats tail '%s.>'", subject)
	}
	return fmt.Sprintf("grove nats tail --url %s '%s.>'", url, subject)
}

// poll calls done until it returns true. It returns false if ctx ends first.
func poll(ctx context.Context, done func() bool) bool {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}
