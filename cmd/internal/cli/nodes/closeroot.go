package nodes

import (
	"context"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/access/closeroot"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

const closeRootHelp = "--close-root takes no arguments. It takes all permissions on / from world:anyone, and the read permission on the nodes\n" +
	"that have inherited world:anyone:r from /. Spaces, the clients of etcd's keys and all other ACLs keep their permissions.\n" +
	"Run it with --dry-run first, which names who loses access. You can interrupt the command and repeat it."

// maxNamedAccounts limits the accounts that the text of a report names.
const maxNamedAccounts = 100

func closeRoot(ctx context.Context, out *cli.Output, c *client.Client, dryRun bool) error {
	report, err := closeroot.Run(ctx, c, dryRun)
	if err != nil {
		return err
	}
	return out.PrintList(describeClosing(report, dryRun), report)
}

func describeClosing(report *closeroot.Report, dryRun bool) (lines []string) {
	closed, lose := "closed ", "lost "
	if dryRun {
		closed, lose = "would close ", "would lose "
	}
	if report.RootWasOpen {
		lines = append(lines, closed+"/")
	} else {
		lines = append(lines, "/ is already closed")
	}
	for _, group := range report.Closed {
		lines = append(lines, closed+describeGroup(group))
	}
	for _, group := range report.Public {
		lines = append(lines, "still readable by every user: "+describeGroup(group))
	}
	for _, group := range report.Writable {
		lines = append(lines, "still writable by every user: "+describeGroup(group))
	}
	if report.Lost == 0 {
		return append(lines, "nobody "+lose+"access")
	}
	lost := "read access"
	if report.Lost != access.Perms(sdk.PermRead) {
		lost = fmt.Sprintf("the permissions %v on /", report.Lost)
	}
	if len(report.Accounts) > 0 {
		lines = append(lines, "these accounts "+lose+lost+", and so their tokens and rules: "+nameAccounts(report.Accounts))
	}
	return append(lines, "clients without an account "+lose+lost+", such as SSO users, NATS users and an external NATS server")
}

func describeGroup(group closeroot.Group) string {
	if group.Nodes == 1 {
		return group.First
	}
	if group.First == group.Path {
		return fmt.Sprintf("%s (%d nodes)", group.Path, group.Nodes)
	}
	return fmt.Sprintf("%d nodes below %s, such as %s", group.Nodes, group.Path, group.First)
}

func nameAccounts(names []string) string {
	if more := len(names) - maxNamedAccounts; more > 0 {
		return fmt.Sprintf("%s and %d more, which --json lists", strings.Join(names[:maxNamedAccounts], ", "), more)
	}
	return strings.Join(names, ", ")
}
