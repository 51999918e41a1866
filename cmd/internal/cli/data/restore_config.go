package data

import (
	"fmt"
	"os"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// configMismatches returns warnings if a server with the settings in file would not use the directory that was restored.
func configMismatches(file, dir, node string) (warnings []string) {
	if file == "" {
		return nil
	}
	serverDir, serverNode, err := config.LoadDirAndName(file, os.Environ())
	if err != nil {
		return []string{fmt.Sprintf("cannot compare --data and --node with --config: %v", err)}
	}
	if !isSameDirectory(dir, serverDir) {
		warnings = append(warnings, fmt.Sprintf("the restored data are in %s, but a server with %s has another data.dir, "+
			"and would start without them: restore with --data %s", dir, file, serverDir))
	}
	if node != serverNode {
		warnings = append(warnings, fmt.Sprintf("the restored data belong to member %s, but a server with %s has another "+
			"node.id, and would refuse them: restore with --node %s", node, file, serverNode))
	}
	return warnings
}

func isSameDirectory(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
