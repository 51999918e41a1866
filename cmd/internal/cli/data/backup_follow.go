package data

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/data/backup"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// followPause sets how long 'grove backup follow' waits before it asks again, when there were no changes.
const followPause = 500 * time.Millisecond

// bucketPause replaces followPause for a bucket, where each write is a request that costs money.
const bucketPause = time.Second

func backupFollowCommand(env *cli.Env, version string) *cobra.Command {
	connect := func(ctx context.Context, body func(backup.Server) error) error {
		return withBackupServer(ctx, env, body)
	}
	cfg := backup.Following{Release: version, Connect: connect, Pause: followPause}
	var maxSize string
	var keys *keyFlags
	cmd := &cobra.Command{
		Use: "follow DIR", Short: "Back up continuously, for point-in-time recovery", Args: cli.RangeArgs(1, 1),
		Long: "Keep a base, which is a backup, and all changes since in a directory, until the command is ended. 'grove backup restore\n" +
			"--until' brings back any moment from there.\n\n" +
			"The command continues what an earlier one has begun in the directory. It waits for servers that do not answer. When changes\n" +
			"or files are missing, and when the changes take more than --max-size, it saves a new base.\n\n" +
			"In a bucket, a second command for the same cluster and prefix waits, and takes over when the first has stopped.\n\n" +
			"The command verifies each new base, and then deletes old bases of the same cluster. The files of other clusters stay.\n\n" +
			"When the command stops or lags for 5 minutes, 'grove doctor' warns until you run 'grove backup forget'.\n\n" + bucketHelp + exitStatusHelp,
		PreRunE: func(_ *cobra.Command, args []string) error {
			if args[0] == "-" {
				return errors.New("follow: name a directory; only 'grove backup save' writes to standard output")
			}
			bytes, err := parse.Size(maxSize)
			if err != nil || bytes <= 0 {
				return fmt.Errorf("--max-size: %q is not a size such as 256MiB", maxSize)
			}
			cfg.MaxSize = bytes
			cfg.Name, err = followName(cfg.Name, args[0])
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cfg.Keys, err = keys.loadForServer(cmd.Context()); err != nil {
				return backupError(err, exitKey)
			}
			cfg.Dir = args[0]
			if cfg.Store, err = storage.For(cmd.Context(), cfg.Dir); err != nil {
				return backupError(err, exitFile)
			}
			if cfg.Store.IsBucket() {
				cfg.Pause = bucketPause
			}
			cfg.Note = func(format string, values ...any) {
				fmt.Fprintln(env.Out.Stderr, strings.ReplaceAll(fmt.Sprintf(format, values...), "\n", "; "))
			}
			err = backup.Follow(cmd.Context(), cfg)
			if errors.Is(err, backup.ErrOccupied) { // a service must not try again
				return &cli.ExitError{Err: err, Status: cli.ExitUsage}
			}
			return backupError(err, exitFile)
		},
	}
	cmd.Flags().StringVar(&maxSize, "max-size", "256MiB", "save a new base when the changes take more than `SIZE` on disk")
	cmd.Flags().IntVar(&cfg.Keep, "keep", 3, "keep at least this `NUMBER` of bases, with the changes behind them")
	cmd.Flags().DurationVar(&cfg.KeepFor, "keep-for", 0, "keep also what is needed to restore any moment of this last `TIME`, such as 168h")
	cmd.Flags().StringVar(&cfg.Name, "name", "", "`NAME` of this backup in metrics and alerts; default: the last part of DIR, and a hash of its path")
	cmd.Flags().BoolVar(&cfg.TakeOver, "take-over", false, "replace a running 'grove backup follow' in this prefix of a bucket at once, even if it follows another cluster")
	keys = addKeyFlags(cmd).toSave()
	return cmd
}
