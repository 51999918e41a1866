package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// topOptions holds the flags of 'grove top'.
type topOptions struct {
	once     bool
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
		Short: "Show the busiest clients and paths of a member, until interrupted",
		Long: "Show which clients of the server at --server send the most requests, and which paths they read and write. The\n" +
			"list is renewed until you interrupt the command. Only administrators see the paths.\n\n" +
			"Requests over HTTP and of other frontends are not counted.",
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
			return cli.Fail(runTop(cmd.Context(), env, &o))
		},
	}
	cmd.Flags().BoolVar(&o.once, "once", false, "print one list and end")
	cmd.Flags().DurationVar(&o.interval, "interval", 2*time.Second, "count for this time before each list")
	cmd.Flags().IntVar(&o.rows, "rows", 15, "most clients and most paths in a list")
	cmd.Flags().StringVar(&o.sort, "sort", "requests", "order of the clients: by requests, bytes or latency")
	return cmd
}

func runTop(ctx context.Context, env *cli.Env, o *topOptions) error {
	polling := cli.Polling{Stderr: env.Out.Stderr}
	for {
		var top *zookeeper.Top
		err := env.Admin.Await(ctx, func(address string) (err error) {
			top, err = fetchTop(ctx, env, address, o.interval)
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

// fetchTop makes the server count requests for one interval, and returns the result.
func fetchTop(ctx context.Context, env *cli.Env, address string, interval time.Duration) (*zookeeper.Top, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout+interval)
	defer cancel()
	resp, err := env.Admin.GetWithLogin(ctx, address, fmt.Sprintf("/top?seconds=%g", interval.Seconds()))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		top := new(zookeeper.Top)
		return top, json.NewDecoder(io.LimitReader(resp.Body, cli.MaxAdminReply)).Decode(top)
	case http.StatusUnauthorized:
		return nil, errors.New("only an administrator can see the paths; without a login the list has only clients")
	case http.StatusNotFound:
		return nil, errors.New("the server belongs to an earlier release, which cannot count requests")
	}
	return nil, fmt.Errorf("%s: %s", resp.Request.URL, resp.Status)
}

// printTop prints one list. On a terminal, it replaces the previous list.
func printTop(out *cli.Output, top *zookeeper.Top, o *topOptions) error {
	if out.JSON {
		return out.PrintJSON(top)
	}
	slices.SortStableFunc(top.Clients, topOrders[o.sort])
	var text bytes.Buffer
	if file, ok := out.Stdout.(*os.File); ok && !o.once && !cli.IsRedirected(file) {
		text.WriteString("\x1b[H\x1b[J") // move the cursor to the upper left corner and clear the screen
	}
	if err := writeTop(&cli.Output{Stdout: &text}, top, o.rows); err != nil {
		return err
	}
	_, err := out.Stdout.Write(text.Bytes())
	return err
}

func writeTop(out *cli.Output, top *zookeeper.Top, rows int) error {
	perSecond := func(n int64) string { return formatRate(float64(n) / top.Seconds) }
	kbPerSecond := func(n int64) string { return formatRate(float64(n) / 1000 / top.Seconds) }
	var all zookeeper.TopClient
	for _, client := range top.Clients {
		all.Requests += client.Requests
		all.Received += client.Received
		all.Sent += client.Sent
	}
	fmt.Fprintf(out.Stdout, "%s  active clients: %d, requests a second: %s\n\n", time.Now().Format(time.TimeOnly), len(top.Clients), perSecond(all.Requests))
	err := out.PrintTable("REQUESTS/S\tIN KB/S\tOUT KB/S\tLATENCY\tREAD\tWRITE\tSESSION\tCLIENT", func(row func(...any)) {
		for _, client := range top.Clients[:min(rows, len(top.Clients))] {
			row(perSecond(client.Requests), kbPerSecond(client.Received), kbPerSecond(client.Sent), fmt.Sprintf("%.2fms", client.Latency),
				formatLatency(client.ReadLatency, client.Reads), formatLatency(client.WriteLatency, client.Writes),
				fmt.Sprintf("%#x", client.Session), client.Address)
		}
	})
	if err != nil {
		return err
	}
	if top.Paths == nil {
		fmt.Fprintln(out.Stdout, "\nTo see paths, log in as an administrator.")
		return nil
	}
	fmt.Fprintln(out.Stdout)
	return out.PrintTable("READS/S\tWRITES/S\tPATH", func(row func(...any)) {
		for _, path := range top.Paths[:min(rows, len(top.Paths))] {
			row(perSecond(path.Reads), perSecond(path.Writes), quoteIfUnprintable(path.Path))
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
