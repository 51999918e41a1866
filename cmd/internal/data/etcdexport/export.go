// Package etcdexport writes the keys of a stopped cluster or of a backup as a snapshot that etcd 3.4 to 3.7 restore.
//
// database.go describes the format. The package has no goroutines and no locks.
package etcdexport

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// Options says how to export.
type Options struct {
	Root      string            // "" for the only one
	Complete  bool              // the state has every write that a client has seen
	Passwords map[string]string // by user; they replace the stored ones
	Now       time.Time
}

// Export writes a new file with the keys, leases, users and roles of a state. After an error it leaves no file.
func Export(state *core.Detached, file string, options Options) (*Report, error) {
	root, err := chooseRoot(state.KeyRoots(), options.Root)
	if err != nil {
		return nil, err
	}
	source := state.KeyExporter(root)
	if isPartialCopy(source.Status()) {
		return nil, errors.New("it has only a part of the keys: 'grove etcd copy' had not finished")
	}
	users, err := convertUsers(source.Users(), options.Passwords)
	if err != nil {
		return nil, err
	}
	nodes, err := surveyNodes(state, root)
	if err != nil {
		return nil, err
	}
	// etcd lets a watch begin at the compacted revision. At Grove's last one, it would miss the deletes of that revision.
	db := &database{revision: source.Status().Revision + 1, keys: slices.Collect(source.Keys()), users: users}
	if !options.Complete {
		db.revision = source.RestoredRevision(options.Now)
	}
	db.leases = attachLeases(db.keys, nodes, func(id int64) bool { return options.Complete && !source.IsStaleLease(id) })
	size, err := offline.WriteNew(file, db.write)
	if err != nil {
		return nil, err
	}
	report := newReport(file, size, db)
	report.warnOfClients(nodes, options.Complete)
	report.warnOfNodes(nodes)
	report.warnOfAccess(users, state.AccountCounts())
	report.warnOfSizes(db.keys)
	return report, nil
}

// chooseRoot returns the wanted root, or else the only one.
func chooseRoot(roots []string, wanted string) (sdk.KeyRoot, error) {
	switch {
	case len(roots) == 0:
		return "", errors.New("it has no keys of etcd")
	case wanted == "" && len(roots) == 1:
		return sdk.KeyRoot(roots[0]), nil
	case slices.Contains(roots, wanted):
		return sdk.KeyRoot(wanted), nil
	}
	return "", fmt.Errorf("--root must name one of its roots: %s", strings.Join(roots, ", "))
}

// isPartialCopy reports whether the note of 'grove etcd copy' in the root says that keys are still missing.
func isPartialCopy(status sdk.KeyStatus) bool {
	var root struct {
		Copy struct {
			Base int64 `json:"base"`
		} `json:"copy"`
	}
	return json.Unmarshal(status.Data, &root) == nil && status.Revision < root.Copy.Base
}
