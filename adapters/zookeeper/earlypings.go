package zookeeper

import (
	"bytes"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
)

const (
	looksPerTimeout = 12 // how often a busy connection looks for pings that wait
	maxEarlyPings   = 64 // that one look answers
)

// pingAdmitter is a session that says when a ping may overtake other requests. core/session.Served describes the methods.
type pingAdmitter interface {
	Busy() bool
	HeldUp() bool
	AdmitPing() bool
}

// earlyPings answers the pings that the reader cannot reach, because the session holds up an earlier request. Its timer runs
// only while the connection has other requests than pings.
//
// It answers only pings that have arrived, and each once. The Go client takes the nth reply as proof that its session was
// alive when it sent its nth ping, so a reply in advance could make it believe in a lock for too long.
type earlyPings struct {
	session  pingAdmitter // nil: all pings wait for their turn
	in       *readAhead
	out      *outlet
	interval time.Duration

	timer   atomic.Int32 // one of the constants below
	held    uint8        // a bit for each of the last four looks: the session was held up. Only look uses it
	reached int64        // the number of pings that the reader has read; only the reader uses it
}

const (
	timerOff = iota
	timerOn
	timerNeeded // it is on, and a request has come since the last look
)

// watch makes sure that the timer runs. The reader calls it before it may be held up.
func (e *earlyPings) watch() {
	if e.session != nil && e.timer.Load() != timerNeeded && e.timer.Swap(timerNeeded) == timerOff {
		time.AfterFunc(e.interval, e.look)
	}
}

// look reads ahead and answers pings if the session was held up at two of the last four looks. They need not be in a row,
// because a look can fall between two throttled writes.
func (e *earlyPings) look() {
	needed := e.timer.Swap(timerOn) == timerNeeded
	e.held = e.held << 1 & 0b1111
	if e.session.HeldUp() {
		e.held |= 1
	}
	lasts := bits.OnesCount8(e.held) >= 2
	e.in.want(lasts)
	if lasts {
		e.out.answerPings(e.in.pings.count.Load(), e.session)
	}
	if needed || e.held != 0 || e.session.Busy() || !e.timer.CompareAndSwap(timerOn, timerOff) {
		time.AfterFunc(e.interval, e.look)
	}
}

// reach counts a ping that the reader has read, and reports whether answerPings has already replied to it.
func (e *earlyPings) reach() (answered bool) {
	e.reached++
	return e.reached <= e.out.pings.early.Load()
}

// pingReplies counts the answered pings of a connection.
type pingReplies struct {
	inTurn int64        // replies that the session has made; outlet.mu guards it
	early  atomic.Int64 // the number of the last ping that was answered ahead of its turn
}

// repeats counts the session's reply to a ping, and reports whether answerPings has already replied to that ping.
func (p *pingReplies) repeats() bool {
	p.inTurn++
	return p.inTurn <= p.early.Load()
}

// answerPings answers the open ones among the first pings of the connection, if the session allows it. The replies have no
// zxid, because the client's watches may not be set yet.
func (o *outlet) answerPings(arrived int64, session pingAdmitter) {
	if !o.mu.TryLock() { // the client is getting something else
		return
	}
	defer o.mu.Unlock()
	answered := max(o.pings.inTurn, o.pings.early.Load())
	open := min(arrived-answered, maxEarlyPings)
	if open <= 0 || o.ended != nil || o.closed.Load() || !session.AdmitPing() {
		return
	}
	o.pings.early.Store(answered + open)
	o.ended = o.send(bytes.Repeat(wire.AppendReply(nil, wire.XidPing, &sdk.Message{Kind: sdk.OpPing}), int(open)))
	if o.ended != nil {
		o.startWriter()
	}
}
