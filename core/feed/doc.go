// Package feed keeps the change log: the newest committed transactions, in memory and within
// limits. Frontends such as the NATS publisher, called readers here, read them in order and without a gap.
//
// The [Window] is part of the replicated state. Every node appends the same transactions in the same order. Which ones are
// dropped depends only on the transactions and the [Limits]: on their sizes by a fixed measure, and on their own times. So
// all nodes with the same limits keep the same changes, and a reader can move from one node to another at any zxid.
//
// A window knows the zxid after which it begins, its floor. A reader that asks for changes before it gets an
// *sdk.CompactedError. The same happens when a slow reader has not read a transaction before it was dropped. So no change
// is missing without an error.
//
// A delete of more nodes than a server has memory to list enters its window as a note, at which readers get the same
// error; see [Omitted]. Below feature level 9 the window begins after that delete.
//
// A window also knows where the zxids of the cluster continue at a higher number, the epochs. A reader that asks for
// changes after a zxid that was left out there has read it from a history that was replaced, and gets the same error.
//
// With [Limits.Details], transactions also have their writer and the previous data of their nodes. These details stay on
// one server: they are not saved, so the transactions of a loaded window have none, and take fewer bytes. Two servers with
// details may therefore keep different numbers of transactions. The previous values of counted subtrees are always kept,
// and saved. What a server holds for private changes, such as ACLs that no node has any more, counts like details.
//
// The package has no goroutine, clock or lock, and no I/O except in Save and Load. Append needs the write lock of the node's
// state. All other methods only read, and may run concurrently.
//
// # Format
//
// [Window.Save] writes version 1, or version 2 of a window that had an epoch or was made by [NewAfter]. Big-endian, without
// padding:
//
//	header
//	 0   4  magic "GFED"
//	 4   4  version, 1 or 2
//	 8   8  floor: the feed begins after this zxid, at least 0
//	16   8  number of transactions that follow the epochs
//	epochs, only in version 2
//	 0   4  number of epochs, at most 256; of each:
//	 0   8  zxid of the last transaction before it
//	 8   8  its transactions have zxids after this one
//	transaction
//	 0   8  zxid, greater than the one before and the floor
//	 8   8  time, milliseconds since the Unix epoch
//	16   8  session, 0 for the server itself
//	24   4  number of changes that follow; plus 2^31 if a note comes before them
//	note, from feature level 9 on
//	 0  16  reverts and backTo
//	16   4  length of the message and of the marker, 2 bytes each
//	20      message and marker
//	change
//	 0   1  kind: 1 created, 2 changed, 3 deleted, 4 acl, 5 omitted; in version 2 plus 128 if the change is private
//	 1   4  version
//	 5   8  owner
//	13   4  length of the path, p
//	17   4  length of the data, d, or -1 for null data
//	21   p  path
//	21+p d  data
//	revisions, only after a change in a counted subtree, from feature level 3 on; its kind has 64 added
//	 0   8  revision of the subtree
//	 8  64  created, modified, writes and lease, before the change and after it
//	72   4  length of the previous value, v, or -1 if there was none or it is unknown
//	76   v  previous value
//	trailer
//	 0   4  CRC-32C of everything before it
//
// The limits are not stored. Load reads exactly these bytes, so other data may follow in the same stream.
package feed
