// Package validator implements the command grove validator. Its subcommands have three jobs:
//
//   - install, upgrade, rollback, mode, remove and apply write rules and modules with cmd/internal/rules.
//   - list, show, export, status and denials read the rules from the tree, and their counters from the admin port.
//   - new, test, bench, scan and replay help to write a validator. All but new run its module in this process.
//
// The package does not check the writes of clients: core/admit does that in each server. The folder scaffold has the files
// that grove validator new copies. cmd/grove calls [Commands].
package validator
