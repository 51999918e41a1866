package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// topOptions holds the flags of 'grove top'.
type topOptions struct {
	once     bool
	all      bool
	interval time.Duration
	rows     int
	sort     string
}

// topOrders maps each value of --sort to its order of the clients.
var topOrders = map[string]func(a, b zookeeper.TopClient) int{
	"requests": func(a, b zookeeper.TopClient) int { return cmp.Compare(b.Requests, a.Requests) },
	"bytes":    func(a, b zookeeper.TopClient) int { return cmp.Compare(b.Received+b.Sent, a.Received+a.Sent) },
	"latency":  func(a, b zookeeper.TopClient) int { return cmp.Compare(b.Latency, a.Latency) },
}

func topCommand(env *cli.Env) *cobra.Command {
	var o topOptions
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show the busiest clients and paths of the cluster, until interrupted",
		Long: "Show which ZooKeeper clients of all members send the most requests, and which paths they read and write. The list is\n" +
			"renewed until you interrupt the command. Only administrators see the users and paths. Each port also counts\n" +
			"up to 10,000 connections that end during the interval. The last table adds up the clients of each user, from the 1,000\n" +
			"busiest clients of each member.\n\n" +
			"Requests of other frontends are not counted. 'grove space list' has the writes of each space through all frontends.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case topOrders[o.sort] == nil:
				return fmt.Errorf("--sort: %q is none of requests, bytes, latency", o.sort)
			case o.interval < 100*time.Millisecond || o.interval > 20*time.Second:
				return errors.New("--interval: must be from 100ms to 20s")
			case o.rows < 1:
				return errors.New("--rows: must be at least 1")
			}
			if !cmd.Flags().Changed("all-members") {
				o.all = !env.Admin.Explicit
			}
			if env.Out.JSON && !cmd.Flags().Changed("rows") {
				o.rows = math.MaxInt
			}
			return cli.Fail(runTop(cmd.Context(), env, &o))
		},
	}
	cmd.Flags().BoolVar(&o.once, "once", false, "print one list and end")
	cmd.Flags().BoolVar(&o.all, "all-members", false, "count at all members; that is the default, except with --admin")
	cmd.Flags().DurationVar(&o.interval, "interval", 2*time.Second, "count for this time before each list")
	cmd.Flags().IntVar(&o.rows, "rows", 15, "most rows in each table; --json has all rows by default")
	cmd.Flags().StringVar(&o.sort, "sort", "requests", "order of the clients: by requests, bytes or latency")
	return cmd
}

func runTop(ctx context.Context, env *cli.Env, o *topOptions) error {
	polling := cli.Polling{Stderr: env.Out.Stderr}
	for {
		var top *clusterTop
		err := env.Admin.Await(ctx, func(address string) (err error) {
			top, err = gatherTop(ctx, env, address, o)
			return err
		})
		switch {
		case errors.Is(ctx.Err(), context.Canceled):
			return nil
		case polling.Check(err) != nil:
			return err
		case err != nil:
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(o.interval):
				continue
			}
		}
		if err := printTop(env.Out, top, o); err != nil || o.once {
			return err
		}
	}
}

// clusterTop is the sum of what some members have counted.
type clusterTop struct {
	zookeeper.Top
	Members []string `json:"members,omitempty"` // those that have counted; nil if the command has asked only one server
	Missing []string `json:"missing,omitempty"` // the other members, each with the reason

	Active   int       `json:"active"`   // clients, also those beyond --rows
	Requests int64     `json:"requests"` // of all active clients
	Users    []topUser `json:"users"`    // nil if the users are hidden
}

// topUser is the sum of the clients of a user. A user who connects for each request has no busy client.
type topUser struct {
	User     string `json:"user"`
	Requests int64  `json:"requests"`
	Clients  int    `json:"clients"`
}

// summarize adds up the clients, and then keeps the first rows of each list.
func (t *clusterTop) summarize(o *topOptions) {
	users := make(map[string]topUser)
	for _, client := range t.Clients {
		user := users[client.User]
		users[client.User] = topUser{client.User, user.Requests + client.Requests, user.Clients + 1}
		t.Requests += client.Requests
	}
	if t.Paths != nil {
		t.Users = slices.AppendSeq([]topUser{}, maps.Values(users))
	}
	slices.SortFunc(t.Users, func(a, b topUser) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.User, b.User))
	})
	slices.SortStableFunc(t.Clients, topOrders[o.sort])
	t.Active = len(t.Clients)
	t.Clients, t.Paths, t.Users = t.Clients[:min(o.rows, t.Active)], t.Paths[:min(o.rows, len(t.Paths))], t.Users[:min(o.rows, len(t.Users))]
}

// memberTimeout limits the search for the admin ports of the members, so that a silent member delays a list only so long.
const memberTimeout = 5 * time.Second

// gatherTop makes all members count during the same interval, or only the server with the admin port at address.
func gatherTop(ctx context.Context, env *cli.Env, address string, o *topOptions) (*clusterTop, error) {
	finding, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	var report *zookeeper.ClusterReport
	var server string
	if o.all {
		report, server, _ = env.Conn.ClusterReport(finding) // without a report, the list says that it has only one member
	}
	if report == nil || len(report.Members) == 0 {
		top, err := fetchTop(ctx, env, address, o.interval)
		return &clusterTop{Top: top}, err
	}
	tops, errs := make([]zookeeper.Top, len(report.Members)), make([]error, len(report.Members))
	var asking sync.WaitGroup
	for i, m := range report.Members {
		asking.Go(func() {
			address, err := env.Admin.LocateMember(finding, report, server, m)
			if err == nil {
				tops[i], err = fetchTop(ctx, env, address, o.interval)
			}
			errs[i] = err
		})
	}
	asking.Wait()
	sum := &clusterTop{Top: zookeeper.Top{Clients: []zookeeper.TopClient{}}}
	for i, m := range report.Members {
		if errs[i] == nil {
			sum.add(m.ID, tops[i])
		} else if m.ID == report.Node && !slices.Contains(errs, nil) {
			return nil, errs[i]
		} else {
			sum.Missing = append(sum.Missing, m.ID+": "+errs[i].Error())
		}
	}
	return sum, nil
}

// add adds what a member has counted, and keeps the busiest clients and paths first.
func (t *clusterTop) add(member string, top zookeeper.Top) {
	t.Members, t.Seconds, t.Others = append(t.Members, member), max(t.Seconds, top.Seconds), t.Others+top.Others
	for _, client := range top.Clients {
		client.Member = member
		t.Clients = append(t.Clients, client)
	}
	if t.Paths == nil {
		t.Paths = top.Paths[:0:0] // it stays nil if the paths are hidden
	}
	for _, path := range top.Paths {
		if i := slices.IndexFunc(t.Paths, func(p zookeeper.TopPath) bool { return p.Path == path.Path }); i >= 0 {
			t.Paths[i].Reads, t.Paths[i].Writes = t.Paths[i].Reads+path.Reads, t.Paths[i].Writes+path.Writes
		} else {
			t.Paths = append(t.Paths, path)
		}
	}
	slices.SortStableFunc(t.Clients, topOrders["requests"])
	slices.SortStableFunc(t.Paths, func(a, b zookeeper.TopPath) int { return cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes) })
}

// fetchTop makes the server count requests for one interval, and returns the result.
func fetchTop(ctx context.Context, env *cli.Env, address string, interval time.Duration) (top zookeeper.Top, _ error) {
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout+interval)
	defer cancel()
	resp, err := env.Admin.GetWithLogin(ctx, address, fmt.Sprintf("/top?seconds=%g", interval.Seconds()))
	if err != nil {
		return top, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		err = json.NewDecoder(io.LimitReader(resp.Body, cli.MaxAdminReply)).Decode(&top)
		return top, err
	case http.StatusUnauthorized:
		return top, errors.New("top takes only an administrator's login; 'grove space list' shows the writes of your spaces")
	case http.StatusNotFound:
		return top, errors.New("this is not an admin port (listen.admin)")
	}
	return top, cli.StatusError(resp)
}

// printTop prints one list. On a terminal, it replaces the previous list.
func printTop(out *cli.Output, top *clusterTop, o *topOptions) error {
	top.summarize(o)
	if out.JSON {
		return out.PrintJSON(top)
	}
	var text bytes.Buffer
	if file, ok := out.Stdout.(*os.File); ok && !o.once && !cli.IsRedirected(file) {
		text.WriteString("\x1b[H\x1b[J") // move the cursor to the upper left corner and clear the screen
	}
	if err := writeTop(&cli.Output{Stdout: &text}, top); err != nil {
		return err
	}
	_, err := out.Stdout.Write(text.Bytes())
	return err
}

func writeTop(out *cli.Output, top *clusterTop) error {
	perSecond := func(n int64) string { return formatRate(float64(n) / top.Seconds) }
	kbPerSecond := func(n int64) string { return formatRate(float64(n) / 1000 / top.Seconds) }
	fmt.Fprintf(out.Stdout, "%s  active clients: %d, requests a second: %s, counted at %s\n", time.Now().Format(time.TimeOnly), top.Active,
		perSecond(top.Requests), cmp.Or(strings.Join(top.Members, ", "), "one member only"))
	for _, missing := range top.Missing {
		fmt.Fprintln(out.Stdout, "not counted at", quoteIfUnprintable(missing))
	}
	fmt.Fprintln(out.Stdout)
	err := out.PrintTable("REQUESTS/S\tIN KB/S\tOUT KB/S\tLATENCY\tREAD\tWRITE\tSESSION\tCLIENT\tMEMBER\tUSER", func(row func(...any)) {
		for _, client := range top.Clients {
			row(perSecond(client.Requests), kbPerSecond(client.Received), kbPerSecond(client.Sent), fmt.Sprintf("%.2fms", client.Latency),
				formatLatency(client.ReadLatency, client.Reads), formatLatency(client.WriteLatency, client.Writes),
				fmt.Sprintf("%#x", client.Session), client.Address, cmp.Or(client.Member, "-"), quoteIfUnprintable(cmp.Or(client.User, "-")))
		}
	})
	if err != nil {
		return err
	}
	if top.Paths == nil {
		fmt.Fprintln(out.Stdout, "\nTo see users and paths, log in as an administrator.")
		return nil
	}
	fmt.Fprintln(out.Stdout)
	err = out.PrintTable("READS/S\tWRITES/S\tPATH", func(row func(...any)) {
		for _, path := range top.Paths {
			row(perSecond(path.Reads), perSecond(path.Writes), quoteIfUnprintable(path.Path))
		}
	})
	if err != nil {
		return err
	}
	fmt.Fprintln(out.Stdout)
	return out.PrintTable("REQUESTS/S\tCLIENTS\tUSER", func(row func(...any)) {
		for _, user := range top.Users {
			row(perSecond(user.Requests), user.Clients, quoteIfUnprintable(cmp.Or(user.User, "-")))
		}
	})
}

// formatRate formats a rate without an exponent, and with a decimal only if it is small.
func formatRate(rate float64) string {
	if rate >= 1000 {
		return fmt.Sprintf("%.0f", rate)
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", rate), ".0")
}

func formatLatency(millis float64, replies int64) string {
	if replies == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2fms", millis)
}

// quoteIfUnprintable quotes a path that has unprintable characters. Clients choose the names of nodes, and must not
// control the terminal with them.
func quoteIfUnprintable(path string) string {
	if strings.ContainsFunc(path, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(path)
	}
	return path
}
