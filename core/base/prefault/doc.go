// Package prefault allocates memory ahead of a goroutine that needs much of it.
//
// The kernel maps a page when a program first writes to it. For a goroutine that loads a large snapshot, these page faults
// are a quarter of the time. With this package another processor takes them.
package prefault
