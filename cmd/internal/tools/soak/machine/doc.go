// Package machine gives a server of the soak a wall clock and a name service that the soak can break, without root and
// without touching those of the host. The soak writes a State to a file, and the server follows that file.
package machine
