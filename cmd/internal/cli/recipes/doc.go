// Package recipes implements the commands that coordinate programs: lock, elect, register, members and wait.
//
// The algorithms are in sdk/recipes. This package adds the flags and the exit statuses, runs the user's command as a child
// process, and ends that process when it loses its lock. cmd/grove calls [Commands].
package recipes
