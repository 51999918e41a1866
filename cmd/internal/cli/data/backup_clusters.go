package data

import (
	"context"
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

// openToRestore opens the backup that a command is about to restore.
func openToRestore(ctx context.Context, env *cli.Env, name string, flags *keyFlags) (offline.Source, error) {
	from, err := openSource(ctx, env, name, flags)
	if err != nil {
		return from, err
	}
	return from, checkDated(env.Out, from)
}

// checkDated helps to choose among the files of 'grove backup save --keep'. For their folder it returns an error that lists
// them. For one of them it warns if the folder holds several clusters.
func checkDated(out *cli.Output, from offline.Source) error {
	if from.IsFolder() && !from.IsSeries() {
		list := listBackups(backup.DatedFolder{Store: from.Store, Dir: from.Name}, from.Keys)
		if list != "" {
			return fmt.Errorf("name a file in the folder %s: %s", from.Name, list)
		}
	}
	folder := backup.DatedFolder{Store: from.Store, Dir: storage.Dir(from.Name)}
	names, _ := folder.List() // a restore needs no right to list the folder
	if !slices.Contains(names, filepath.Base(from.Name)) {
		return nil
	}
	clusters := folder.DescribeClusters(from.Keys)
	if clusters != "" {
		printWarnings(out, []string{clusters})
	}
	return nil
}
