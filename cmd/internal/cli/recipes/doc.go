// Package recipes implements the commands that coordinate programs: lock, elect, register, members and wait.
//
// The algorithms are in sdk/recipes, and cmd/internal/system/supervisor ends the processes of the user's command. This
// package adds the flags and the exit statuses, and derives the command's deadline from the session. cmd/grove calls
// [Commands].
package recipes
