// Package zoocfg translates a ZooKeeper configuration into a configuration of Grove. [Parse] collects the settings that a
// ZooKeeper server starts with, and gives each the meaning that it has for ZooKeeper 3.9. [Source.Translate] returns the
// same settings with Grove's keys, and a note for each setting that is left out or has another meaning, with its file, line
// and reason.
//
// The package knows Grove's keys only by name. The command, in cmd/internal/cli/data, checks that a server
// accepts the output. The package keeps no state, starts no goroutine and writes no file.
package zoocfg
