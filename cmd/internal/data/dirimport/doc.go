// Package dirimport makes a subtree equal to a directory. [Read] loads the directory, and [Import.Run] compares the files
// with the nodes and writes the differences. A directory becomes a node with null data, and an empty file a node with empty
// data.
//
// With a [Copy], the source is a subtree instead of a directory. With a [Restore], it is an export file or a backup. All
// sources share the plan, its review, the trials and the transactions.
//
// The package prints nothing. The goroutines that read nodes end before Run returns.
package dirimport
