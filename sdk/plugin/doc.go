// Package plugin connects a Grove server with a frontend that runs as a separate process. It has both ends of the
// connection: the host, which is the server, and the plugin.
//
// The main function of a plugin is
//
//	func main() { plugin.Serve(lines.New()) }
//
// where the argument is any [sdk.Frontend]. In the server, a [Client] starts that process and is itself an [sdk.Frontend],
// so the core treats it like a frontend in its own process. One line decides where a frontend runs.
// An example of package cmd/embedded/grovetest has a small frontend and its test.
//
// # Protocol
//
// The plugin is a gRPC server that hashicorp/go-plugin starts: with a handshake on standard output, a Unix socket, and
// mutual TLS with certificates for this one run. The host opens one Attach stream on that connection. The plugin sends its
// requests on the stream: open a session, submit, follow, take a snapshot, read keys, sync, status. Package pluginpb has
// the format. A packet holds all frames that were queued while the previous packet was sent.
//
// # The socket
//
// On Unix the packets can take a shorter way than gRPC. The plugin inherits one end of a socket pair, and finds
// "descriptor:inode" in the environment variable GROVE_PLUGIN_SOCKET. If it begins the Attach stream with the header
// "grove-socket", all packets of both directions take the socket, each behind its length in four big-endian bytes. The
// stream then carries only its end. Frames, windows and limits are the same. The pair has no address, so only the process
// that the host has started and its children can hold it, and it needs no TLS. A plugin that sends no such header uses the
// stream.
//
// # The frontend's port
//
// If the host holds a listening socket for the plugin, GROVE_PLUGIN_LISTENER names it in the same way. With TLS the
// variable is GROVE_PLUGIN_TLS_LISTENER, and GROVE_PLUGIN_SIGNER names a socket on which the host signs the handshakes of
// a TLS server. [Listener] uses these sockets. A plugin in another language can instead pass each connection to the host,
// which then encrypts it.
//
// # Back-pressure
//
// Each session has one window for operations and one for replies and events. Each feed, snapshot and read of keys has one. A
// sender sends only while the window has room, so no end buffers more than a window and one frame for a peer that does not
// read. Everything else stays in the core's outbox and feed, which have their own bounds. A session gives back
// its windows a quarter at a time, so a sender must keep sending while its window has any room.
//
// # The gate
//
// Each session is a client of the server's gate, which is charged with the operations that wait at the border and the
// messages that wait for the window. The process is one more client, charged with a frame that has partly arrived. When the
// gate gives a session up, that session ends; when it gives the process up, the stream ends.
//
// # Start and end
//
// When the stream ends, for any reason, the host closes the sessions and feeds of the plugin and kills its process group.
// The plugin stops its frontend and exits. So nothing remains of a plugin or host that was killed. The host ends a plugin
// that does not answer three health checks in a row, or whose frontend reports ten problems in a row. A host holds a lock on
// the folder with the plugin's socket. The next host removes such folders that are not locked. Package internal/children
// says how the processes that a plugin has started end with it.
//
// # Goroutines
//
// The host has four for each plugin: a reader, which is the goroutine that calls Serve, a writer and two health checks. With
// the socket, a fifth waits for the end of the stream. It has two for each session, and one for each feed and each
// snapshot. A plugin has a reader, a writer and one that reports when the frontend is ready. All of them end with the
// stream. The host also has one that waits for the process and one that reads its standard error; both end with the process.
package plugin
