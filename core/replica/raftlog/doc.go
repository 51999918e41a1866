// Package raftlog, which is for Grove's own use, passes the messages of hashicorp/raft and raft-wal to Grove's log. Both
// libraries repeat their warnings several times a second while a node is down, and report as information what only a
// developer needs.
//
// This package is importable only so that other parts of Grove can use it.
package raftlog
