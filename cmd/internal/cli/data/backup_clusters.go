package data

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/backup"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// maxListed limits the backups that an error names.
const maxListed = 30

// listBackups says what a folder of 'grove backup save --keep' has. It returns "" for any other folder.
func listBackups(folder backup.DatedFolder, keys backupkey.Keys) string {
	names, _ := folder.List() // the caller reports its own error
	if len(names) == 0 {
		return ""
	}
	list := "the newest backups there are " + strings.Join(names[max(0, len(names)-maxListed):], ", ")
	clusters := folder.DescribeClusters(keys)
	if clusters == "" {
		return list
	}
	return list + "; " + clusters
}

// openToRestore opens the backup that a command is about to restore. In a directory of 'grove backup save --keep' that is
// the newest backup of until.Cluster, which the function then clears.
func openToRestore(ctx context.Context, env *cli.Env, name string, until *offline.Moment, flags *keyFlags) (offline.Source, error) {
	from, err := openSource(ctx, env, name, flags)
	if err != nil {
		return from, err
	}
	if !from.IsFolder() {
		warnOfClusters(env.Out, from)
		return from, nil
	}
	folder := backup.DatedFolder{Store: from.Store, Dir: from.Name}
	switch names, err := folder.List(); {
	case len(names) == 0:
		return from, err
	case from.IsSeries():
		printWarnings(env.Out, []string{"the restore uses the files of 'grove backup follow', and ignores " + names[len(names)-1] +
			", which may be newer. To restore that backup, pass its file"})
		return from, nil
	case until.Zxid != 0 || !until.Time.IsZero():
		return from, fmt.Errorf("--until needs the files of 'grove backup follow'; %w", errNameBackup(from))
	}
	file, err := folder.Newest(until.Cluster, from.Keys)
	if err != nil {
		return from, fmt.Errorf("%w; %w", err, errNameBackup(from))
	}
	fmt.Fprintln(env.Out.Stderr, "using the newest backup,", file)
	from = offline.Source{Name: file, Keys: from.Keys, Store: from.Store}
	if until.Cluster == "" {
		warnOfClusters(env.Out, from)
	}
	until.Cluster = ""
	return from, nil
}

// errNameBackup returns an error that lists the backups in a directory of 'grove backup save --keep'.
func errNameBackup(dir offline.Source) error {
	return errors.New("you can name a backup: " + listBackups(backup.DatedFolder{Store: dir.Store, Dir: dir.Name}, dir.Keys))
}

// warnOfClusters warns if a file of 'grove backup save --keep' shares its directory with backups of other clusters.
func warnOfClusters(out *cli.Output, from offline.Source) {
	folder := backup.DatedFolder{Store: from.Store, Dir: storage.Dir(from.Name)}
	names, _ := folder.List() // a restore needs no right to list the folder
	if !slices.Contains(names, filepath.Base(from.Name)) {
		return
	}
	clusters := folder.DescribeClusters(from.Keys)
	if clusters != "" {
		printWarnings(out, []string{clusters})
	}
}
