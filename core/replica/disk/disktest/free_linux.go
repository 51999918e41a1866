package disktest

import "syscall"

// freeBytes returns the free space in a folder, or 0 if the folder cannot be written.
func freeBytes(folder string) uint64 {
	const writable = 2 // W_OK
	var system syscall.Statfs_t
	if syscall.Access(folder, writable) != nil || syscall.Statfs(folder, &system) != nil {
		return 0
	}
	return uint64(system.Bsize) * system.Bavail
}
