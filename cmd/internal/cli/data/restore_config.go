package data

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// configMismatches returns warnings if a server with the settings in file would not use the directory that was restored.
func configMismatches(file string, to *restoreTarget) (warnings []string) {
	dir, node := to.dir, to.node
	if file == "" {
		return nil
	}
	serverDir, serverNode, err := config.LoadDirAndName(file, os.Environ())
	if err != nil {
		return []string{fmt.Sprintf("cannot compare --data and --node with --config: %v", err)}
	}
	switch service := otherServiceDir(file, dir); {
	case service != "":
		warnings = append(warnings, describeServiceDir(dir, service)+", and would start without the restored data: restore with --data "+service)
	case !isSameDirectory(dir, serverDir) && !isSameDirectory(dir, config.ServiceDataDir(file)):
		warnings = append(warnings, fmt.Sprintf("the restored data are in %s, but a server with %s has another data.dir, "+
			"and would start without them: restore with --data %s", dir, file, serverDir))
	}
	if node != serverNode {
		warnings = append(warnings, fmt.Sprintf("the restored data belong to member %s, but a server with %s has another "+
			"node.id, and would refuse them: restore with --node %s", node, file, serverNode))
	}
	if to.file != "" { // the data directory accepts the list in that file
		return warnings
	}
	return append(warnings, memberMismatch(file, to.members)...)
}

// memberMismatch returns a warning if cluster.members in file has other names than the restored list. Addresses may differ,
// because a server takes them from its configuration.
func memberMismatch(file string, restored []cluster.Member) []string {
	configured, err := config.LoadMembers(file, os.Environ())
	if err != nil {
		return []string{fmt.Sprintf("cannot compare --members with --config: %v", err)}
	}
	var list []cluster.Member
	same := len(configured) == len(restored)
	for _, m := range configured {
		list = append(list, cluster.Member{ID: m.ID, Addr: m.Addr})
		same = same && slices.ContainsFunc(restored, func(r cluster.Member) bool { return r.ID == m.ID })
	}
	if same || len(configured) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the restored data have other members than cluster.members in %s, so the server would refuse them: "+
		"change that setting, or restore with --members %s", file, joinMembers(list))}
}

// otherServiceDir returns the directory of the systemd service that reads a file, if the service may not use dir.
func otherServiceDir(file, dir string) string {
	service := config.ServiceDataDir(file)
	if os.Getenv("GROVE_DATA__DIR") != "" || filepath.Clean(dir) == service || isSameDirectory(dir, service) {
		return ""
	}
	return service
}

func describeServiceDir(dir, service string) string {
	return fmt.Sprintf("unless you have changed its unit, the service uses %s instead of %s", service, dir)
}

func isSameDirectory(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
