// Package store checks, repairs and converts the files of the embedded NATS server. It is the only package that reads them.
//
// Nats-server trusts its files too much. It skips a damaged message without a word, and reads the place of a consumer
// without a checksum. It encrypts, but cannot stop doing so, and it loses consumers and raft logs when its key is replaced.
// So package nats calls [Store.Prepare] before each start of the server, which does this:
//
//  1. It refuses files that none of its keys decrypts, before it changes anything.
//  2. It deletes the directories of accounts without a stream. It restores small files from the spare copies that
//     [Store.KeepSpares] has made at the last stop (spares.go).
//  3. It checks all files (check.go, block.go), and removes what is damaged (repair.go). A stream then has a prefix of its
//     messages. The other members or the publisher supply the rest.
//  4. If the key has changed, it writes all files anew with the present key, or without one (convert.go).
//
// While the server runs, [Store.Scrub] repeats the checks slowly, and asks for a restart when it finds damage. The last
// server of a former NATS cluster loses its consumers if its list of streams is damaged.
//
// The formats (layout.go, cipher.go, block.go, place.go) are those of nats-server's filestore.go, and no public interface.
// The tests let the real server write and read the files, so they fail when a new version changes a format.
//
// # Goroutines
//
// The package starts none.
package store
