// Package batch packs records into a raft entry, and unpacks them. One entry, and so one
// fdatasync, carries as many records as arrive while the entry before it is being written.
package batch
