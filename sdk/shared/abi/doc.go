// Package abi is the interface between Grove and a validator module: the names of the functions, and the layout of the bytes
// that they exchange. The server and the Go guest use this package. A guest in another language follows this description.
//
// # Functions
//
// A module exports its memory as "memory", and these functions:
//
//	grove_abi_v1()                               marks a module of this version; it is never called
//	grove_alloc(size i32) -> i32                 address of a buffer of size bytes, which the host uses until it asks again
//	grove_validate(request i32, size i32) -> i64 0 accepts the write, else address<<32 | size of a verdict
//	grove_declare() -> i64                       optional: called before the settings; 0, or address<<32 | size of a declaration
//	grove_configure(text i32, size i32) -> i64   optional: gets the settings; 0, or a verdict that refuses them
//	grove_needs_settings()                       optional: a rule without settings is refused; it is never called
//	grove_sees_parents() -> i32                  optional: called after the settings; 1 asks for the creates of etcd's parents
//	_initialize()                                optional: called once, before all others
//
// The host calls one function at a time. It asks for a buffer of [BufferSize] bytes once, and for another one only when a
// request is larger. The previous buffer is free then. A verdict must stay at its address until the next call.
//
// A module can import functions of "wasi_snapshot_preview1" and these from "grove":
//
//	log(text i32, size i32)                                  writes a line to the server's log
//	get(path i32, size i32, into i32, room i32) -> i32       reads a node
//	children(path i32, size i32, into i32, room i32) -> i32  reads the names of the children of a node
//
// The last two return the size of their answer, and write the answer if it fits into room bytes. If it does not fit, the
// module calls again with a larger buffer. They return 0 if the rule does not let the module read the tree. A call of an
// import costs 1000 fuel, and one more for each byte of the path and of the answer, even if the answer does not fit. The
// number of nodes that a module may read for one write is limited. A call that reads more has failed, whatever it returns.
//
// A module can also import the following. op is the index of an operation in the request.
//
//	warn(op i32, text i32, size i32)                               tells the client something if the write succeeds
//	fill(op i32, data i32, size i32)                               replaces the data of a create or a set
//	params(op i32, into i32, room i32) -> i32                      reads the node with the rule's parameters; 0 without any
//	get_after(path i32, size i32, into i32, room i32) -> i32       get, in the tree as the write would leave it
//	children_after(path i32, size i32, into i32, room i32) -> i32  children, likewise
//
// They cost and answer as get does. An operation that does not exist is a trap. A rule with defaults has its module judge a
// write twice. The first time, only fill counts. The second time, the module sees the final data, and fill does nothing.
//
// WASI has a clock that shows the time of the write, random numbers that are always the same, and output that goes to the
// server's log. All its other functions return an error, because there are no files, sockets or signals.
//
// A line that a module logs while it starts is a warning about its settings if it begins with "warning: ". The commands
// that install or test a rule print it.
//
// If a call fails, those who manage the rule see the last lines that it has logged. A library reports a panic by logging
// "panic: MESSAGE", then a tab and "FILE:LINE" as a second line, and then it traps.
//
// # Layout
//
// Numbers are little-endian and not aligned. A record begins with its size in bytes, including these four, so that later
// versions can append fields: a reader skips fields that it does not know. Bytes begin with their length. The length
// 0xffffffff means that there are none, which is not the same as zero bytes. A list begins with the number of its entries.
//
//	request   size u32, version u32 (1), flags u32 (1: multi, 2: the tree may be read, 4: fill counts),
//	          time i64 (milliseconds since 1970), session i64, identities: list of identity, ops: list of op
//	identity  size u32, scheme bytes, id bytes
//	op        size u32, kind i32 (ZooKeeper's opcode), mode u32 (ZooKeeper's flags: 1 ephemeral, 2 sequential, 3 both,
//	          4 container, 5 with a time to live, 6 that and sequential),
//	          version i32 (expected, -1 for any), path bytes, data bytes, acl: list of acl,
//	          old: 0 u32 if the rule does not read it, else node,
//	          flags u32, which are left out if 0 (1: the node is a key of etcd, so empty data is a value too)
//	node      size u32, present u32, czxid i64, mzxid i64, ctime i64, mtime i64, version i32, owner i64, data bytes
//	children  size u32, present u32, names: list of bytes
//	acl       size u32, perms u32, scheme bytes, id bytes
//	verdict   size u32, op u32 (index of the refused operation, from 0), code i32 (-8 bad arguments, -102 not authorized),
//	          reason bytes (UTF-8)
//	declaration
//	          size u32, name bytes, version bytes, description bytes, reads bytes (none, old or tree),
//	          kinds bytes (of create, set, delete and acl, joined by commas), settings schema bytes (JSON, or empty)
package abi
