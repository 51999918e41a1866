// Package nodes implements the commands that read and write the tree: create, get, set, delete, ls, stat, getacl, setacl,
// edit, export, import and watch, and history, diff and rollback for earlier versions. It also accepts some spellings of
// zkCli.sh, and tells its users what to type for the others.
//
// The commands are ordinary ZooKeeper clients, built on sdk/client. They never touch a server's files. cmd/grove calls
// [Commands].
package nodes
