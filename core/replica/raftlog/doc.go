// Package raftlog passes the messages of hashicorp/raft and raft-wal to Grove's log. Both
// libraries repeat their warnings several times a second while a node is down, and report as information what only a
// developer needs.
package raftlog
