// Package wire encodes and decodes the records of ZooKeeper's protocol (jute), for clients and for servers.
//
// A connection is a sequence of frames: the length as an int32, then that many bytes. A [Reader] reads them. The first
// frame in each direction is the handshake ([ConnectRequest], [ConnectResponse]). After it the client sends requests, and
// the server sends replies and events. Each of these frames begins with a header.
//
//	client                                          server
//	AppendConnectRequest            ->  DecodeConnectRequest
//	DecodeConnectResponse           <-  AppendConnectResponse
//	AppendRequest                   ->  DecodeRequestHeader, DecodeRequest
//	DecodeReplyHeader, DecodeReply  <-  AppendReply
//	DecodeReplyHeader, DecodeEvent  <-  AppendEvent
//
// Append functions append one whole frame with its length to dst and return the longer slice. They keep no reference to
// their arguments. Decode functions take the body of a frame, without the length. They compare every length and count
// with the size of the body before they allocate memory. They ignore extra bytes at the end of a body, as ZooKeeper does.
// The comment of each function says whether its result refers to the body or is a copy.
//
// Strings should be UTF-8, but the package does not check this and passes their bytes on unchanged. A null string is
// decoded as an empty one, except where ZooKeeper refuses null.
//
// [Trace] prints a conversation in words. The package starts no goroutine and uses no clock.
package wire
