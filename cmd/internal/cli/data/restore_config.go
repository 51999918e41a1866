package data

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// checkServer returns an error if a server with the settings in file would ignore or refuse the restored directory.
func (t *restoreTarget) checkServer(file string) error {
	if file == "" {
		return nil
	}
	dir, node, err := config.LoadDirAndName(file, os.Environ())
	if err != nil {
		return err
	}
	server := "a server with " + file
	if service := config.ServiceDataDirOfMember(file); service != "" && os.Getenv("GROVE_DATA__DIR") == "" {
		dir, server = service, "the systemd service"
	}
	switch {
	case !isSameDirectory(t.dir, dir):
		return fmt.Errorf("restore: %s would ignore %s: restore with --data %s, or set GROVE_DATA__DIR if you start the server "+
			"with another directory", server, t.dir, dir)
	case t.node != node:
		return fmt.Errorf("restore: %s would refuse the data of member %s: restore with --node %s, or set GROVE_NODE__ID if you "+
			"start the server with another name", server, t.node, node)
	}
	if join, _ := config.LoadJoin(file, os.Environ()); len(join) > 0 && t.isImplied() { // LoadMembers reports an error
		return fmt.Errorf("restore: %s has cluster.join, and would refuse a directory without the other members: restore with "+
			"'grove backup restore --for %s', or name the voters in --members", server, file)
	}
	configured, err := config.LoadMembers(file, os.Environ())
	if err != nil || len(configured) <= 1 {
		return err
	}
	// Addresses may differ, because a server takes them from its configuration.
	same := len(configured) == len(t.members)
	for _, m := range configured {
		same = same && slices.ContainsFunc(t.members, func(r cluster.Member) bool { return r.ID == m.ID })
	}
	if same || t.file != "" { // after --for, the data directory accepts the list in that file
		return nil
	}
	return fmt.Errorf("restore: %s would refuse the voters %s: put them into its cluster.members, or restore with --members %s",
		server, joinMembers(t.members), joinMembers(clusterMembers(configured)))
}

// isSameDirectory reports whether two names lead to the same directory, which need not exist yet.
func isSameDirectory(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA == nil || errB == nil {
		return errA == nil && errB == nil && os.SameFile(infoA, infoB)
	}
	a, errA = filepath.Abs(a)
	b, errB = filepath.Abs(b)
	return errA == nil && errB == nil &&
		(a == b || a != filepath.Dir(a) && filepath.Base(a) == filepath.Base(b) && isSameDirectory(filepath.Dir(a), filepath.Dir(b)))
}
