// Package offline reads the data folders of stopped servers, and writes and restores backup files: "grove backup", "grove
// snapshot" and "grove log" use it. A restore makes the data folder of a new cluster. To reach a given zxid or time,
// it applies the log to a core.Detached. cmd/grove/manual/backup.md describes them for operators.
//
// The format of the log belongs to core/replica, that of the state in a snapshot to core/state/fsm, and that of a record
// to core/state/txn. The format of a backup file is in file.go, and that of an encrypted one in encrypted.go.
//
// A function that opens a data folder locks it as a server does.
package offline
