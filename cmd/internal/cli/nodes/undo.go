package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/rollback"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

// findUndo sets plan.Undo to the command that reverts the applied changes, if the history has all that the command needs. It
// returns the line for standard error, or "" where the history is off.
func findUndo(ctx context.Context, cmd *cobra.Command, env *cli.Env, c *client.Client, root string, plan *dirimport.Plan) string {
	if plan.Applied == 0 {
		return ""
	}
	defer timeout.Pause(ctx)()
	first, err := zxidOf(ctx, c, plan.Changes[0])
	if errors.Is(err, history.ErrNoHistory) {
		return ""
	}
	last, split := first, false
	if err == nil && plan.Transactions > 1 {
		last, err = zxidOf(ctx, c, plan.Changes[plan.Applied-1])
	}
	var r *rollback.Rollback
	if err == nil {
		r, err = rollback.Prepare(ctx, c, core.ChangedRequest{Path: root, After: first - 1, Until: last})
	}
	if err == nil {
		err = cmp.Or(refuseOthersChanges(plan, r), r.CheckWhole(false), r.Refusal(false, protection.AllowFlag))
	}
	if err == nil {
		split, err = r.NeedsSplit(ctx)
	}
	if err != nil {
		return noUndo(env, err)
	}
	words := []string{"rollback", root, "--recursive", "--revert", formatZxid(last), "--to", formatZxid(r.To)}
	if split {
		words = append(words, "--split")
	}
	return setUndo(cmd, env, plan, words...)
}

// findMoveBack is findUndo for a move. A dry run of the opposite move shows which flags that move needs.
func findMoveBack(ctx context.Context, cmd *cobra.Command, env *cli.Env, c *client.Client, from, to string, plan *dirimport.Plan) string {
	if plan.ClosesNodes {
		return noUndo(env, errors.New("a move back keeps the new ACLs, so open the nodes afterwards with 'grove setacl PATH world:anyone:cdrwa'"))
	}
	words := []string{"mv", to, from}
	try := func(allowNewReaders bool) error {
		back := &dirimport.Import{Client: c, Root: from, DryRun: true, NoDiffs: true}
		back.Copy = &dirimport.Copy{From: to, Recursive: true, Move: true, Parents: true, AllowNewReaders: allowNewReaders}
		_, err := back.Run(ctx)
		return err
	}
	err := try(false)
	if err != nil {
		err = try(true)
		words = append(words, protection.AllowFlag)
	}
	if err != nil {
		return noUndo(env, err)
	}
	if hasTransientParent(ctx, c, from) {
		words = append(words, "--parents")
	}
	return setUndo(cmd, env, plan, words...)
}

// hasTransientParent reports whether the parent of a path is missing, or disappears when it has no children.
func hasTransientParent(ctx context.Context, c *client.Client, path string) bool {
	parent, _ := sdk.SplitPath(path)
	cluster, err := dirimport.Open(ctx, c, nil)
	if err != nil || parent == "" {
		return false
	}
	live, err := cluster.Get(ctx, parent)
	return err == nil && (live == nil || live.Container || live.TTL > 0)
}

// noUndo returns the line for standard error that says why no command undoes a change.
func noUndo(env *cli.Env, cause error) string {
	return fmt.Sprintf("note: no command to undo this change: %s\n", cli.EscapeLine(env.Out.Stderr, cause.Error()))
}

// zxidOf returns the zxid of the transaction in which this session has applied a change.
func zxidOf(ctx context.Context, c *client.Client, applied *dirimport.Change) (zxid int64, err error) {
	err = timeout.Step(ctx, func(ctx context.Context) error {
		isOwn := func(change history.Change) bool { return change.Session == c.SessionID() }
		changes, err := history.ChangesBackTo(ctx, c, applied.Path, isOwn)
		if len(changes) > 0 && isOwn(changes[0]) {
			zxid = changes[0].Zxid
		}
		return err
	})
	if err == nil && zxid == 0 {
		err = fmt.Errorf("the history of %s does not reach back that far", applied.Path)
	}
	return zxid, err
}

// refuseOthersChanges fails if another client has written between the transactions of a plan.
func refuseOthersChanges(plan *dirimport.Plan, r *rollback.Rollback) error {
	own := make(map[string]*dirimport.Change)
	for _, c := range plan.Changes[:plan.Applied] {
		own[c.Path] = c
	}
	for _, t := range r.Targets {
		if c := own[t.Path]; plan.Transactions > 1 && (c == nil || !c.Explains(t.Live)) {
			return fmt.Errorf("a rollback to %s would also revert another client's change of %s", formatZxid(r.To), t.Path)
		}
	}
	return nil
}

// setUndo sets plan.Undo to a command for the same cluster and login, and returns the line for standard error.
func setUndo(cmd *cobra.Command, env *cli.Env, plan *dirimport.Plan, arguments ...string) string {
	words := slices.Concat([]string{"grove"}, connectionFlags(cmd, env), arguments)
	for i, word := range words {
		if !plainShellWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	plan.Undo = strings.Join(words, " ")
	return "to undo: " + plan.Undo + "\n"
}

var plainShellWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// connectionFlags returns the flags that choose the cluster and the login. It leaves out secrets. It names the profile and
// the server even if the user has not typed them, because the default profile and the variables can change.
func connectionFlags(cmd *cobra.Command, env *cli.Env) (words []string) {
	p := env.Conn.Profile()
	if p.File != "" {
		words = []string{"--profile", cmp.Or(p.Name, p.File)}
	}
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		name, value := flag.Name, flag.Value.String()
		isLogin := slices.Contains([]string{"user", "token", "auth", "sasl"}, name)
		switch {
		case env.Conn.Inherited(name) && (name != "server" || p.Serves(value)):
		case name == "tls":
			words = append(words, "--tls="+value)
		case name == "server", strings.HasPrefix(name, "tls-"), isLogin && strings.HasPrefix(value, "@"):
			words = append(words, "--"+name, value)
		case name == "user", name == "sasl": // the command prompts for the password
			user, _, _ := strings.Cut(value, ":")
			words = append(words, "--"+name, user)
		}
	})
	return words
}
