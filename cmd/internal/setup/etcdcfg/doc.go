// Package etcdcfg translates the configuration of an etcd member, 3.4 to 3.7, into a configuration of Grove. It reads etcd's
// YAML file, and files with ETCD_* variables as systemd or a shell reads them. [Recognizes] tells them from other files.
// [Translate] returns the settings with Grove's keys, and a note for each setting that is left out or has another meaning.
//
// The package knows Grove's keys only by name. The command, in cmd/internal/cli/data, checks that a server accepts the
// output. The package keeps no state, starts no goroutine, and neither reads nor writes a file.
package etcdcfg
