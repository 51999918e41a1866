package data

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/backup"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// defaultKeep is the number of backups that stay whatever their age, unless --keep is given.
const defaultKeep = 3

func backupSaveCommand(env *cli.Env, version string) *cobra.Command {
	var dir string
	var salvage bool
	var retention backup.Retention
	var keys *keyFlags
	cmd := &cobra.Command{
		Use: "save FILE", Short: "Back up a running cluster or a stopped member to a file or a pipe", Args: cli.RangeArgs(1, 1),
		Long: "Save the data of the server at --server, as of one moment, while clients continue to write. The file appears when it is\n" +
			"complete. --timeout is the time for each answer of the server, and not for the backup.\n\n" +
			"With --data, save the data directory of a stopped server instead. That fails if damage has cost data, unless --salvage\n" +
			"is given: the backup then ends before the damage.\n\n" +
			"--key-file, --key-command, --config or --recipient encrypt the backup. Encrypted data need one of them, or --clear-text.\n\n" +
			"With --keep or --keep-for, FILE is a directory. The command names the backup after the time, verifies it, and then deletes\n" +
			"the oldest backups of the same cluster. Those of other clusters stay. --keep-for alone implies --keep 3.\n\n" +
			"FILE can be a pipe, or - for standard output; messages then go to standard error. The cluster counts such a backup\n" +
			"only after 'grove backup confirm'.\n\n" + bucketHelp + exitStatusHelp,
		Example: "  grove backup save monday.grove --user @admin.login\n  grove backup save - --data /var/lib/grove | ssh vault 'cat >stopped.grove'",
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("data") && dir == "" {
				return errors.New("save: --data is empty: name the data directory of a stopped server")
			}
			if salvage && dir == "" {
				return errors.New("save: --salvage needs --data")
			}
			if cmd.Flags().Changed("keep") && (retention.Keep < 1 || dir != "") {
				return errors.New("save: --keep must be at least 1, and is for a running server")
			}
			if cmd.Flags().Changed("keep-for") && (retention.KeepFor <= 0 || dir != "") {
				return errors.New("save: --keep-for must be more than 0, and is for a running server")
			}
			if retention.KeepFor > 0 && retention.Keep == 0 {
				retention.Keep = defaultKeep
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if dir != "" {
				err := saveFolder(cmd.Context(), env, dir, args[0], keys, salvage)
				if offline.IsDamage(err) {
					return backupError(err, exitDamaged)
				}
				return backupError(err, exitFile)
			}
			if retention != (backup.Retention{}) {
				return backupError(saveAndPrune(cmd.Context(), env, args[0], retention, version, keys), exitFile)
			}
			return backupError(saveServer(cmd.Context(), env, args[0], version, keys, false), exitFile)
		},
	}
	cmd.Flags().StringVar(&dir, "data", "", "save this data `DIR` of a stopped server")
	cmd.Flags().BoolVar(&salvage, "salvage", false, "with --data: save what lies before the damage, and drop the later writes")
	cmd.Flags().IntVar(&retention.Keep, "keep", 0, "save into a directory, and keep this `NUMBER` of backups there")
	cmd.Flags().DurationVar(&retention.KeepFor, "keep-for", 0, "save into a directory, and keep the backups of this last `TIME` there, such as 336h")
	keys = addKeyFlags(cmd).toSave()
	return cmd
}

// saveServer saves the data of the server at --server. With verify it also reads the new file.
func saveServer(ctx context.Context, env *cli.Env, name, version string, flags *keyFlags, verify bool) error {
	keys, err := flags.loadForServer(ctx)
	if err != nil {
		return err
	}
	return saveTo(ctx, env.Out, name, keys, func(to offline.Target) (saved offline.Saved, err error) {
		to.Verify = verify
		err = withBackupServer(ctx, env, func(server backup.Server) (err error) {
			saved, err = backup.Save(ctx, server, to, version, progressPrinter(env.Out))
			return err
		})
		if err == nil && !to.Confirms() && !env.Out.JSON {
			saved.Warnings = append(saved.Warnings, "a backup through a pipe does not count as saved yet: run 'grove backup confirm' when it is stored")
		}
		return saved, err
	})
}

// saveAndPrune saves the data of the server at --server into a folder, and then deletes the oldest backups there.
func saveAndPrune(ctx context.Context, env *cli.Env, dir string, retention backup.Retention, version string, flags *keyFlags) error {
	store, err := storage.For(ctx, dir)
	if err != nil {
		return err
	}
	folder := backup.DatedFolder{Store: store, Dir: dir}
	_, err = folder.List()
	if errors.Is(err, storage.ErrStore) {
		return err
	}
	if err != nil {
		return fmt.Errorf("--keep-for or --keep needs a folder: %w", err)
	}
	name := folder.File(time.Now())
	if err := saveServer(ctx, env, name, version, flags, true); err != nil {
		return err
	}
	warnings, err := folder.Prune(name, retention)
	printWarnings(env.Out, warnings)
	if err != nil {
		return fmt.Errorf("the backup is saved, but older ones are not deleted: %w", err)
	}
	return nil
}

// saveFolder saves the data folder of a stopped server.
func saveFolder(ctx context.Context, env *cli.Env, dir, name string, flags *keyFlags, salvage bool) error {
	keys, err := flags.load(ctx, env.Out)
	if err != nil {
		return err
	}
	return saveTo(ctx, env.Out, name, keys, func(to offline.Target) (offline.Saved, error) {
		if salvage {
			return to.SalvageFolder(dir)
		}
		return to.SaveFolder(dir)
	})
}

// saveTo opens the file or pipe that an argument names, calls save, and prints what the backup has.
func saveTo(ctx context.Context, out *cli.Output, name string, keys backupkey.Keys, save func(offline.Target) (offline.Saved, error)) error {
	store, err := storage.For(ctx, name)
	if err != nil {
		return err
	}
	to, err := cli.UntilInterrupt(ctx, func() (offline.Target, error) { return offline.OpenTarget(name, out.Stdout) })
	if err != nil {
		return err
	}
	to.Keys, to.Store = keys, store
	var saved offline.Saved
	if to.IsPipe() {
		signal.Ignore(syscall.SIGPIPE) // it would end the process without a message
		out = &cli.Output{Stdout: out.Stderr, Stderr: out.Stderr, JSON: out.JSON}
		saved, err = cli.UntilInterrupt(ctx, func() (offline.Saved, error) { return save(to) })
	} else {
		saved, err = save(to) // after an interrupt it deletes the incomplete file
	}
	if err := errors.Join(err, to.Close()); err != nil {
		return err
	}
	printWarnings(out, saved.Warnings)
	end := fmt.Sprintf("at zxid %#x", saved.Zxid)
	if saved.Zxid == 0 { // of a data folder
		end = fmt.Sprintf("up to log entry %d", saved.Last)
	}
	line := fmt.Sprintf("%s has the data of node %s %s, %d bytes", to.Name, saved.Node, end, saved.Bytes)
	if saved.Encrypted != "" {
		line += ", encrypted for " + saved.Encrypted
	}
	return out.Print(line, saved)
}

// progressPrinter returns a function that prints the progress of a backup, or nil if standard error is not a terminal.
func progressPrinter(out *cli.Output) backup.Progress {
	terminal, ok := out.Stderr.(*os.File)
	if !ok {
		return nil
	}
	if info, err := terminal.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return nil
	}
	var shown time.Time
	return func(done, total int64) {
		if now := time.Now(); now.Sub(shown) > 200*time.Millisecond {
			shown = now
			fmt.Fprintf(terminal, "\r%3d %% of %d MiB \r", 100*done/max(total, 1), total>>20)
		}
	}
}
