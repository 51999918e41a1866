// Package cli contains what the commands of the program grove share. It defines no command itself: the packages below it do,
// and cmd/grove adds their commands to the root command.
//
// A command gets an [Env], which consists of three parts. A function that needs only one part takes only that part.
//
//   - [Output] prints results as text or, with --json, as JSON.
//   - [Connection] knows the servers, the login, the TLS settings and the timeout.
//   - [AdminClient] reads the admin port of a server, and finds the reasons that ZooKeeper's protocol cannot carry.
//
// Their settings come from flags, then from environment variables, then from the user's profile. A command that needs
// another port than that of --server gets its address, TLS settings and login from [Connection.Endpoint].
//
// The error of a command decides the exit status. An error that has passed through [Fail], or an [ExitError], means that the
// operation failed. Any other error means that the command line is wrong.
//
// The server must not import this package, so code that it shares with commands lives elsewhere: cmd/internal/system/timeout
// implements --timeout.
package cli
