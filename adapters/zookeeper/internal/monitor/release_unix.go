//go:build unix

package monitor

import "golang.org/x/sys/unix"

// kernelRelease returns what `uname -r` prints and Java calls os.version, or "" if the system does not say.
func kernelRelease() string {
	var name unix.Utsname
	if unix.Uname(&name) != nil {
		return ""
	}
	return unix.ByteSliceToString(name.Release[:])
}
