package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Release 0.4.0 has no call streams. This file translates between calls and the forms in which that release asks and
// answers, each on a new connection. A new question needs no old form. This release still runs in one cluster with 0.4.0.

// oldForm is how release 0.4.0 carries a question. It has either a number or a kind.
type oldForm struct {
	number  byte // the address of a RequestAsk has this byte and the body, and the text of the reply has the answer
	kind    byte // of a connection on which the answer lasts until its end
	hasBody bool // that connection begins with the length of the body, 2 bytes, big endian, and the body
}

var oldForms = map[question.Name]oldForm{
	question.GetPositions:   {number: 1},
	question.StorePositions: {number: 2},
	question.EnsembleLink:   {number: 3},
	question.Permit:         {number: 5},
	question.LastBackup:     {number: 7},
	question.Room:           {number: 8},
	question.Audited:        {number: 9},
	question.SingleWrites:   {number: 10},
	question.Demands:        {number: 11},
	question.Clients:        {kind: kindClients},
	question.Denials:        {kind: kindDenials},
	question.Vitals:         {kind: kindVitals},
	question.Frontends:      {kind: kindFrontends, hasBody: true},
	question.Revisions:      {kind: kindRevisions, hasBody: true},
}

// identitiesQuestion asks whether the NATS publisher of a member has an identity. Without the answer "yes", a leader of
// release 0.4.0 opens the publishers' nodes to all clients.
const identitiesQuestion = "\x06"

// oldName returns the question whose old form matches, or "".
func oldName(matches func(oldForm) bool) question.Name {
	for name, form := range oldForms {
		if matches(form) {
			return name
		}
	}
	return ""
}

// callInOldForm is Port.Call for a member of release 0.4.0.
func (p *Port) callInOldForm(ctx context.Context, to cluster.Member, name question.Name, body []byte) ([]byte, error) {
	form, known := oldForms[name]
	limit := 0
	switch {
	case !known:
		return nil, question.ErrUnknown
	case form.number != 0:
		limit = cluster.MaxText - 1
	case form.hasBody:
		limit = math.MaxUint16
	}
	if len(body) > limit {
		return nil, fmt.Errorf("%w for a member of release 0.4.0", tooLarge("the body", name, len(body), limit))
	}
	if form.number == 0 {
		return p.callOnOwnConnection(ctx, to, name, body)
	}
	text := string(append([]byte{form.number}, body...))
	reply, err := p.AskMember(ctx, to, Request{Kind: RequestAsk, Cluster: p.Cluster(), Member: cluster.Member{ID: to.ID, Addr: text}}, LeaderReply)
	if err == nil && reply.Kind != Done {
		return nil, errors.New(reply.Text)
	}
	return []byte(reply.Text), err
}

func (p *Port) callOnOwnConnection(ctx context.Context, to cluster.Member, name question.Name, body []byte) ([]byte, error) {
	conn, err := p.dial(ctx, oldForms[name].kind, to, greetTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if oldForms[name].hasBody {
		if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...)); err != nil {
			return nil, err
		}
	}
	answer, err := io.ReadAll(io.LimitReader(conn, question.MaxBody+1))
	if len(answer) > question.MaxBody {
		return nil, tooLarge("the answer", name, len(answer), question.MaxBody)
	}
	return answer, err
}

// answerOldForm returns the reply to a request if that is the old form of a question with a handler.
func (p *Port) answerOldForm(r Request) (reply Reply, isOldForm bool) {
	text := r.Member.Addr
	if r.Kind != RequestAsk || text == "" || text[0] == 0 || !p.MayBelongTo(r.Cluster) || r.Member.ID != p.self() {
		return reply, false
	}
	if text == identitiesQuestion && p.handlers.Calls[question.Room] != nil { // a program that uses only the log has no publisher
		return Reply{Kind: Done, Text: "yes"}, true
	}
	name := oldName(func(f oldForm) bool { return f.number == text[0] })
	answer, err := p.handle(name, []byte(text[1:]), cluster.MaxText)
	if err != nil {
		return Reply{Kind: Refused, Text: err.Error()}, !errors.Is(err, question.ErrUnknown)
	}
	return Reply{Kind: Done, Text: string(answer)}, true
}

// serveOldForm answers the question that a connection of a kind stands for. After an error it sends nothing.
func (p *Port) serveOldForm(conn net.Conn, kind byte) {
	defer conn.Close()
	name := oldName(func(f oldForm) bool { return f.kind == kind })
	var length uint16
	if oldForms[name].hasBody && binary.Read(conn, binary.BigEndian, &length) != nil {
		return
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(conn, body); err != nil {
		return
	}
	answer, err := p.handle(name, body, question.MaxBody)
	if err == nil && conn.SetDeadline(time.Now().Add(answerTimeout)) == nil {
		_, _ = conn.Write(answer) // when this fails the other node has given up
	}
}
