// Package relay is the one private protocol between a Grove server and its NATS adapter, which so needs no port of its own.
// It carries the server's requests to the adapter. It also carries the connections between the embedded NATS servers of a
// cluster through the ports that the members already use for each other, and so through their TLS.
//
// The [Relay] runs in the Grove server, which creates it through package nats. The adapter calls [Dial], [Accept]
// and [Await]. Each call connects to the relay on loopback and sends one of these lines:
//
//	SECRET dial MEMBER   connect to the adapter of that member
//	SECRET wait          wait until the adapter of another member connects to this one
//	SECRET consumers     wait until the server asks for the consumers, in JSON
//	SECRET profiles      wait until the server asks for a profile, in HTTP
//
// The relay answers with the line "ready" or with the reason for a failure. It knows nothing of the bytes after "ready".
// It ends a connection on which the other member has sent nothing for 10 seconds.
//
// On Linux, Dial and Accept use an abstract Unix socket with the same protocol. Through that socket a [Route] hands its
// connection to nats-server over to the relay, so that a message between two members crosses three sockets instead of five.
//
// One goroutine for each listener accepts connections, and one serves each of them. [Relay.Close] ends them.
package relay
