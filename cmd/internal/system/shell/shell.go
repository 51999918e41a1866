// Package shell turns a command line that a user has given into a program and its arguments, and quotes its output.
package shell

import "runtime"

// Command returns the program and the arguments that run a line in the shell of the system.
func Command(line string) []string {
	if runtime.GOOS == "windows" {
		return []string{"cmd", "/C", line}
	}
	return []string{"/bin/sh", "-c", line}
}
