package server

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// settleTime is the time that plugins have to start before their state is printed.
const settleTime = 5 * time.Second

// announce prints the addresses of the server and a first command to try, once the node serves.
func announce(ctx context.Context, out io.Writer, c config.Config, host sdk.Host, l *listeners, supervisor *plugins.Supervisor, processes int) {
	fmt.Fprintf(out, "Grove starts node %s with the data folder %s\n", c.NodeID, c.DataDir)
	if len(c.Members) > 1 {
		fmt.Fprintf(out, "It waits for the other members: for all if the cluster is new, otherwise for a majority of %s\n", memberList(c.Members))
	}
	if !until(ctx, func() bool { status, _ := host.Status(ctx); return status.Serving }) {
		return
	}
	settled, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	until(settled, func() bool {
		states := supervisor.Status()
		return len(states) == processes && !starting(states)
	})

	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table)
	if l.zookeeper != nil {
		fmt.Fprintf(table, "  ZooKeeper clients\t%s\n", l.zookeeper.Addr())
	}
	if l.tls != nil {
		fmt.Fprintf(table, "  ZooKeeper clients, TLS\t%s\n", l.tls.Addr())
	}
	if l.admin != nil {
		fmt.Fprintf(table, "  admin\thttp://%s\t/healthz /readyz /metrics /status\n", l.admin.Addr())
	}
	if l.http != nil {
		fmt.Fprintf(table, "  console, HTTP API\thttp://%s\t/v1/openapi.json\n", l.http.Addr())
	}
	if l.httpTLS != nil {
		fmt.Fprintf(table, "  console, HTTP API, TLS\thttps://%s\t/v1/openapi.json\n", l.httpTLS.Addr())
	}
	fmt.Fprintf(table, "  other nodes\t%s\n", l.peer.Addr())
	states := supervisor.Status()
	for _, p := range states {
		fmt.Fprintf(table, "  %s (plugin)\t%s\n", p.Name, whereRuns(p))
	}
	_ = table.Flush() // without standard output there is no place for an error
	fmt.Fprintln(out)
	try(out, c, l, states)
}

func memberList(members []config.Member) string {
	var list []string
	for _, m := range members {
		list = append(list, m.ID+"="+m.Addr)
	}
	return strings.Join(list, " ")
}

func whereRuns(p plugins.State) string {
	if p.State == plugins.Running {
		return p.Where
	}
	why, _, _ := strings.Cut(p.LastError, "\n")
	return p.State + ": " + why
}

func starting(states []plugins.State) bool {
	for _, s := range states {
		if s.State == plugins.Starting {
			return true
		}
	}
	return false
}

// try prints a first command to type. It leaves out an address that is the default of the commands.
func try(out io.Writer, c config.Config, l *listeners, states []plugins.State) {
	server := ""
	if address := l.clients(); address != config.Default().Listen.ZooKeeper {
		server = " --server " + address
	}
	if l.zookeeper == nil {
		server += " --tls"
	}
	fmt.Fprintf(out, "Try it:\n  grove%s create -p /path/to/node \"Hello, Zookeeper!\"\n  grove%s get /path/to/node\n", server, server)
	if listen := tryNATS(c.NATS.Subject, states); listen != "" {
		fmt.Fprintf(out, "  %s\n", listen)
	}
	fmt.Fprintln(out, "Ctrl-C stops the server.")
}

// tryNATS is the command that prints the published changes; "" if none are published.
func tryNATS(subject string, states []plugins.State) string {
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

// until asks again and again, until the answer is yes or ctx ends.
func until(ctx context.Context, yes func() bool) bool {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !yes() {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}
