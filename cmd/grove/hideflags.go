package main

import (
	"os"
	"runtime"
	"slices"
	"strings"
	"unsafe"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// hideSecretFlags overwrites the values of secret settings in the command line that other processes see, because
// no sandbox keeps a frontend from /proc/PID/cmdline. It must run before anything else has kept a part of os.Args.
func hideSecretFlags() {
	if runtime.GOOS != "linux" { // only there the texts of os.Args are the memory that the kernel shows
		return
	}
	for i := 1; i < len(os.Args); i++ {
		name, value, joined := strings.Cut(os.Args[i], "=")
		key, isFlag := strings.CutPrefix(name, "--")
		if !isFlag || !slices.Contains(config.SecretKeys, key) {
			continue
		}
		if !joined && i+1 < len(os.Args) {
			i++
			value = os.Args[i]
		}
		os.Args[i] = strings.Clone(os.Args[i])
		shown := unsafe.Slice(unsafe.StringData(value), len(value))
		for j := range shown {
			shown[j] = '*'
		}
	}
}
