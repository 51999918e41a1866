// Grove is the program: a coordination server, and the commands that work with one. 'grove --help' lists the commands.
//
// This package has main, the root command, and the commands serve, manual and version. cmd/internal/config reads the
// settings of a server, and cmd/internal/server runs it. All other commands are in the packages below cmd/internal/cli.
// The tests in this package run the whole program.
//
// The exit status is 0 for success, 1 if the operation failed, and 2 if the command line or the configuration is wrong. An
// error is one line on standard error.
package main
