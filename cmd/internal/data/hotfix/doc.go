// Package hotfix finds the changes by hand that an import would undo.
//
// After each import, [Imports.Record] stores a record with the history of the import's path; see sdk.OpRecordImport. The
// record says up to which zxid the source has accepted the nodes. Before the next import, [Imports.Conflicts] reads the
// history of each node that the import would change. DESIGN.md gives the reasons.
//
// The package prints nothing. The goroutines that read the history end before a method returns.
package hotfix
