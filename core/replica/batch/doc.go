// Package batch, which is for Grove's own use, packs records into a raft entry, and unpacks them. One entry, and so one
// fdatasync, carries as many records as arrive while the entry before it is being written.
//
// This package is importable only so that other parts of Grove can use it.
package batch
