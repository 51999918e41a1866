// Package relay carries the connections between the embedded NATS servers of a Grove cluster through the ports that the
// members already use for each other, and so through their TLS.
//
// The [Relay] runs in the process of the Grove server, which creates it through package nats. The adapter runs in a plugin
// process, where package cluster calls [Dial], [Accept] and [MayForm]. Each call connects to the relay on loopback and sends
// one of these lines:
//
//	SECRET dial MEMBER   connect to the adapter of that member
//	SECRET wait          wait until the adapter of another member connects to this one
//	SECRET form          ask whether the members may form a NATS cluster
//
// The relay answers with the line "ready" or with the reason for a failure. After "ready" it copies all bytes to and from
// the other adapter. It knows nothing of the NATS protocol.
package relay
