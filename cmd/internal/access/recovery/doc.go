// Package recovery makes an administrator for whoever can write to the data folder of a member.
//
// [Leave] puts a file with a name and the hash of a password into the folder. [Serve] looks for that file in a server. When
// the cluster can take the change, the server deletes the file, and only then asks for the change: a request that stayed
// behind could undo a later change of the password. It reports in a second file, which [Ticket.Await] reads.
//
// The package starts no goroutine, and has no lock.
package recovery
