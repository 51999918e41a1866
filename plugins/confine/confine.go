// Package confine starts a process that can use everything that this process can, except what [Limits] names.
//
// It uses Landlock and seccomp, and needs no privileges. Go cannot run code between fork and exec, so [Start] runs this
// program's own executable as a launcher. The launcher confines itself in the package's init function, and then executes the
// command. DESIGN.md of the parent directory gives the reasons.
//
// The package has no goroutines and no locks.
package confine

// Limits says what a process must not use. A path may be relative or missing, and covers everything below it.
type Limits struct {
	// Private paths cannot be read or changed. Neither can their rotated copies, such as audit.log.1 beside audit.log.
	Private []string
	// ReadOnly paths cannot be changed.
	ReadOnly []string
	// Ports are the TCP ports to which the process cannot connect, on any host.
	Ports []int

	// Wanted paths are those that the process is known to use. They give no access to a private path. See [Sandbox.Outdated].
	Wanted []string
}
