// Package zkdata reads and writes what ZooKeeper stores: snapshots, transaction logs and
// their records.
//
// The leader sends the same records to learners over the quorum port: its tree with the sessions ([ReadTree]), then one
// transaction after the other ([ReadTxn]). Records of ZooKeeper 3.4 to 3.10 are understood.
//
// All records are in jute, the encoding of ZooKeeper's protocol: integers are big-endian; a string, a buffer or a list
// begins with its length as an int32, and -1 means null.
//
//	tree      int32 sessions, each: int64 id, int32 time-out in milliseconds
//	          int32 ACL lists, each: int64 number, the list
//	          nodes, each after its parent: path ("" for the root), data, int64 number of the ACL list, StatPersisted
//	          the path "/"
//	txn       TxnHeader (session, cxid, zxid, time, type), the record of the type, perhaps a digest (3.6)
//
// A tree need not be the state at one zxid, because the server continues to write while it saves the tree. To get
// the state at the last transaction, apply all transactions since the beginning of the snapshot again, in their order.
//
// The package starts no goroutine and uses no clock. The memory that it allocates follows from what it has read, not from
// the lengths in the input.
package zkdata
