//go:build linux && (amd64 || arm64)

package confine

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"sync"

	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
)

// The versions of Landlock's ABI that add what this package uses.
const (
	abiRename   = 2 // before it, a confined process could not move a file to another directory
	abiTruncate = 3
	abiPorts    = 4
	abiSignals  = 6 // and abstract Unix sockets
	abiSockets  = 9 // Unix sockets with a path
)

// signalErratum is the bit with which a kernel says that the threads of a confined process can signal each other.
const signalErratum = 1 << 1

// landlockABI returns the version of the kernel's Landlock, or why this program cannot use Landlock. Tests replace it.
var landlockABI = sync.OnceValues(func() (int, error) {
	abi, err := ll.LandlockGetABIVersion()
	if err != nil {
		return 0, fmt.Errorf("the kernel has no Landlock, or a filter of system calls hides it (%w)", err)
	}
	if _, err := os.Stat(ownExecutable); err != nil || isLibrary() {
		return 0, errors.New("the server cannot start its own executable through /proc")
	}
	if errata, err := ll.LandlockGetErrata(); err != nil || errata&signalErratum == 0 {
		abi = min(abi, abiSignals-1)
	}
	return abi, nil
})

// isLibrary reports whether this code is in a shared library, whose init functions the executable may not run.
func isLibrary() bool {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return false
	}
	for _, setting := range info.Settings {
		if setting.Key == "-buildmode" {
			return setting.Value != "exe" && setting.Value != "pie"
		}
	}
	return false
}

// Check returns why this system cannot confine a process, or nil if it can. After an error, Start still applies the limits
// that the kernel knows.
func Check() error {
	abi, err := landlockABI()
	if err != nil || abi >= abiSignals {
		return err
	}
	open := "signals"
	switch {
	case abi < abiRename:
		open = "files, ports and signals"
	case abi < abiTruncate:
		open = "the truncation of files, ports and signals"
	case abi < abiPorts:
		open = "ports and signals"
	}
	return fmt.Errorf("the kernel's Landlock cannot restrict %s; that needs a current Linux 6.12 or later", open)
}
