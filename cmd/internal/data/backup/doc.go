// Package backup is the client's side of "grove backup": it fetches a snapshot and the log from a running server.
// cmd/grove/manual/backup.md describes them for operators, and DESIGN.md has the details.
//
// It sends core.BackupRequest through sdk/client, and core/backup answers. Package offline writes the files, and
// restores a whole data folder from them. This package restores a subtree, with ordinary writes.
package backup
