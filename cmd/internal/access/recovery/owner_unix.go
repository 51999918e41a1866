//go:build unix

package recovery

import (
	"os"
	"syscall"
)

// isTrusted reports whether a file belongs to root or to the user of this process. Others may be able to add a file to a
// folder whose data they cannot read or change.
func isTrusted(info os.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && (stat.Uid == 0 || int(stat.Uid) == os.Geteuid())
}
