// Package question lists the kinds of questions that members ask each other outside the log, through the port between the
// members.
//
// A question is one byte for its kind, and a body that the asking package defines. A member answers a kind that it does not
// know with an empty text. The numbers never change, because members of two releases can run in one cluster.
package question

import (
	"context"
	"time"
)

// Kind is the first byte of a question.
type Kind byte

// The kinds of questions.
const (
	GetPositions       Kind = 1  // which events the clients of some sessions have read; see package resume
	StorePositions     Kind = 2  // the same information from a member that stops
	EnsembleLink       Kind = 3  // how the leader is connected to a ZooKeeper ensemble; see package migrate
	Memory             Kind = 4  // exchanges the capacity.Report of two members, one of them of release 0.3.0
	Permit             Kind = 5  // how much a member may write before it waits for a slow reader of the feed; see package backpressure
	FrontendIdentities Kind = 6  // whether the member gives its frontends identities; see package natsnodes
	LastBackup         Kind = 7  // exchanges the time of the last backup that two members know; see package backup
	Room               Kind = 8  // exchanges the capacity.Condition of two members
	Audited            Kind = 9  // for which of some transactions the member has written lines of the audit log; see package auditonce
	SingleWrites       Kind = 10 // the member has clients that send one write at a time; see package gate
	Demands            Kind = 11 // how much the spaces want to write through the member; see package gate
	HandOver           Kind = 20 // a step in a planned change of the leader; see package handover
)

// Timeout limits the wait for one answer. A test may make it longer.
var Timeout = 500 * time.Millisecond

// Transport carries a question to a member. replica.Log implements it.
type Transport interface {
	Ask(ctx context.Context, member, question string, timeout time.Duration) (answer string, err error)
}

// Ask asks a member and returns its answer.
func Ask(ctx context.Context, t Transport, member string, kind Kind, body []byte) (string, error) {
	return t.Ask(ctx, member, string(append([]byte{byte(kind)}, body...)), Timeout)
}

// Split returns the kind and the body of a question. The kind of an empty question is 0.
func Split(question string) (Kind, []byte) {
	if question == "" {
		return 0, nil
	}
	return Kind(question[0]), []byte(question[1:])
}
