package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/backup"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

func backupConfirmCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "confirm", Short: "Tell the cluster that a backup through a pipe is stored", Args: cli.RangeArgs(0, 0),
		Long: "Set the time of the last backup to now, for the metrics and 'grove doctor'. The command checks nothing, so run it only\n" +
			"after both 'grove backup save -' and the upload have succeeded.\n\n" + exitStatusHelp,
		Example: "  set -o pipefail\n  grove backup save - | ssh vault 'cat >monday.grove' && grove backup confirm",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return tellBackupServer(cmd.Context(), env, core.BackupRequest{Do: "saved"})
		},
	}
}

func backupForgetCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "forget NAME", Short: "Stop the alerts for a 'backup follow' that has ended on purpose", Args: cli.RangeArgs(1, 1),
		Long: "Stop monitoring a continuous backup. 'grove doctor' prints the names. The command deletes no file. Stop\n" +
			"'grove backup follow' first: the cluster monitors the backup again whenever it runs.\n\n" + exitStatusHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			return tellBackupServer(cmd.Context(), env, core.BackupRequest{Do: "forget", Follow: args[0]})
		},
	}
}

// tellBackupServer sends a request whose reply has no data.
func tellBackupServer(ctx context.Context, env *cli.Env, request core.BackupRequest) error {
	err := withBackupServer(ctx, env, func(server backup.Server) error {
		reply, err := server(ctx, request)
		switch {
		case err != nil:
			return fmt.Errorf("%w: %w", backup.ErrServer, err)
		case reply.Error != "":
			return errors.New(reply.Error)
		}
		return nil
	})
	if errors.Is(err, sdk.CodeNoAuth) {
		return errBackupRefused("run this command")
	}
	return backupError(err, cli.ExitFailed)
}

// followName checks the value of --name. Without a value it derives a name that does not show the whole path, because
// metrics need no login. The host is not part of that name, because a container gets a new host name at each start.
func followName(given, dir string) (name string, err error) {
	invalid := regexp.MustCompile(`^\W+|[^\w.-]`)
	if invalid.MatchString(given) || len(given) > 64 {
		return "", fmt.Errorf("--name: %q must have at most 64 letters, digits, '_', '.' or '-', and not begin with '.' or '-'", given)
	}
	if given != "" {
		return given, nil
	}
	if !strings.Contains(dir, "://") {
		dir, err = filepath.Abs(dir)
	}
	base := cmp.Or(invalid.ReplaceAllString(filepath.Base(dir), ""), "backup")
	return fmt.Sprintf("%.40s-%08x", base, crc32.ChecksumIEEE([]byte(strings.TrimRight(dir, "/")))), err
}
