package peer

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/texts"
)

// A request and its reply are sent on a connection of their own. Integers are big endian:
//
//	request  version, 1 byte: 2; kind, 1 byte; cluster of the sender, 8 bytes, 0 for none yet;
//	         index of the member list on which a change rests, 8 bytes, 0 for any;
//	         length of an id, 1 byte; the id; length of an address, 1 byte; the address
//	reply    kind, 1 byte; value, 8 bytes; length of a text, 1 byte; the text
const requestVersion = 2

// RequestKind says what a node asks for. The numbers are part of the protocol.
type RequestKind byte

// The kinds of requests. 6, 7 and 12 were in use, and stay free.
const (
	RequestJoin     RequestKind = 1  // add the sender as an observer; the value of the reply is the cluster's id
	RequestAdd      RequestKind = 2  // add an observer, or change the address of a member; value: index of the new member list
	RequestPromote  RequestKind = 3  // give an observer a vote; value: index of the new member list
	RequestRemove   RequestKind = 4  // remove a member; value: index of the new member list
	RequestProgress RequestKind = 5  // value: the last index of the log of the node with this id, or of any node without an id
	RequestIsMember RequestKind = 8  // value: 1 and the member's address as text, or 0
	RequestRejoin   RequestKind = 9  // make the sender, which lost its data, an observer; value: the term; text: index of the member list
	RequestHasData  RequestKind = 10 // value: 1 if the node with this id has a log or has voted, else 0
	RequestLevel    RequestKind = 11 // value: the feature level of the node with this id
	RequestState    RequestKind = 13 // value: as for RequestProgress; text: where the node serves clients, or ! and why it applies nothing
	RequestStops    RequestKind = 14 // the sender is stopped on purpose
	RequestStarted  RequestKind = 15 // the sender has started

	RequestMove    RequestKind = 20 // the sender is a member, and runs at this address now
	RequestAddress RequestKind = 21 // text: the address that the node has in its configuration

	RequestStanding RequestKind = 30 // a node without data asks for the cluster's id; see membership/standing.go
	RequestLogEnd   RequestKind = 31 // value: the index of the node's last entry; text: its term, and whether the node leads

	RequestCharter RequestKind = 40 // a restored node asks for its founders; see membership/rollcall.go
	RequestRetired RequestKind = 45 // text: the clusters that rescues have retired; see ../retirement.go
)

// Request is a question to another node.
type Request struct {
	Kind    RequestKind
	Cluster cluster.ID     // of the sender; 0 for none yet
	After   uint64         // index of the member list on which a change rests; 0 for any
	Member  cluster.Member // id and address; only these are sent
}

// ReplyKind says how a request ended. The numbers are part of the protocol.
type ReplyKind byte

// The kinds of replies.
const (
	Done      ReplyKind = 1
	Refused   ReplyKind = 2 // the text says why
	NotLeader ReplyKind = 3 // ask the leader; the text is its address, or empty when none is known
)

// Reply is the answer to a request.
type Reply struct {
	Kind  ReplyKind
	Value uint64
	Text  string // of at most cluster.MaxText bytes. A longer refusal ends in "…", and another reply becomes a refusal
}

// How long a request may take.
const (
	QuickReply    = greetTimeout                 // for a reply that the other node gives at once, connecting included
	LeaderReply   = greetTimeout + answerTimeout // for a reply for which the leader changes the members first
	answerTimeout = 10 * time.Second             // for the node that answers
)

var (
	errNoReply = errors.New("it accepted the connection and did not answer: is this the peer port of a Grove node?")
	errHungUp  = errors.New("it closed the connection: is this the peer port of a Grove node, and do both nodes have the same TLS setting?")
)

// Ask sends a request to whichever node answers at an address, and waits for the reply. It is for a caller that does not
// know the id of that node, such as a node that joins.
func (p *Port) Ask(ctx context.Context, addr string, r Request, within time.Duration) (reply Reply, err error) {
	return p.AskAt(ctx, cluster.Member{Addr: addr}, r, within)
}

// AskMember sends a request to a member, at any of its addresses (see Directory), and waits for the reply.
func (p *Port) AskMember(ctx context.Context, to cluster.Member, r Request, within time.Duration) (Reply, error) {
	return ask(ctx, p.dial, to, r, within)
}

// AskAt is AskMember for the address of to and no other.
func (p *Port) AskAt(ctx context.Context, to cluster.Member, r Request, within time.Duration) (Reply, error) {
	return ask(ctx, p.dialAt, to, r, within)
}

// dialFunc is Port.dial or Port.dialAt.
type dialFunc func(ctx context.Context, kind byte, to cluster.Member, timeout time.Duration) (net.Conn, error)

func ask(ctx context.Context, dial dialFunc, to cluster.Member, r Request, within time.Duration) (reply Reply, err error) {
	if size := max(len(r.Member.ID), len(r.Member.Addr)); size > cluster.MaxText {
		return reply, fmt.Errorf("ask %s: a text of the request has %d bytes, and the limit is %d", to.Addr, size, cluster.MaxText)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, within, errNoReply)
	defer cancel()
	conn, err := dial(ctx, kindRequest, to, greetTimeout)
	if refusal, ok := errors.AsType[*refusalError](err); ok {
		return refusal.reply, nil
	}
	if err != nil {
		return reply, explainHangUp(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err = conn.Write(appendRequest(nil, r)); err == nil {
		reply, err = readReply(conn)
	}
	if err != nil {
		return reply, fmt.Errorf("ask %s: %w", to.Addr, cmp.Or(context.Cause(ctx), explainHangUp(err)))
	}
	return reply, nil
}

// explainHangUp adds to an unexpected end of a connection what may be the cause.
func explainHangUp(err error) error {
	for _, end := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, end) {
			return fmt.Errorf("%w: %w", errHungUp, err)
		}
	}
	return err
}

func appendRequest(dst []byte, r Request) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, requestVersion, byte(r.Kind)), uint64(r.Cluster))
	dst = binary.BigEndian.AppendUint64(dst, r.After)
	return appendText(appendText(dst, r.Member.ID), r.Member.Addr)
}

func readRequest(from io.Reader) (r Request, err error) {
	var head [18]byte
	if _, err := io.ReadFull(from, head[:1]); err != nil {
		return r, err
	}
	if head[0] != requestVersion { // the rest may have another length
		return r, fmt.Errorf("request has version %d, which this release does not know", head[0])
	}
	if _, err := io.ReadFull(from, head[1:]); err != nil {
		return r, err
	}
	r.Kind, r.Cluster = RequestKind(head[1]), cluster.ID(binary.BigEndian.Uint64(head[2:]))
	r.After = binary.BigEndian.Uint64(head[10:])
	if r.Member.ID, err = readText(from); err != nil {
		return r, err
	}
	r.Member.Addr, err = readText(from)
	return r, err
}

func appendReply(dst []byte, r Reply) []byte {
	return appendText(binary.BigEndian.AppendUint64(append(dst, byte(r.Kind)), r.Value), r.Text)
}

func readReply(from io.Reader) (r Reply, err error) {
	var head [9]byte
	if _, err := io.ReadFull(from, head[:]); err != nil {
		return r, err
	}
	r.Kind, r.Value = ReplyKind(head[0]), binary.BigEndian.Uint64(head[1:])
	if r.Kind < Done || r.Kind > NotLeader {
		return Reply{}, errNotGrove
	}
	r.Text, err = readText(from)
	return r, err
}

// appendText appends a text behind its length. Only a text for people may be too long, and its reader then sees that.
func appendText(dst []byte, text string) []byte {
	text = texts.Shorten(text, cluster.MaxText)
	return append(append(dst, byte(len(text))), text...)
}

func readText(from io.Reader) (string, error) {
	var length [1]byte
	if _, err := io.ReadFull(from, length[:]); err != nil {
		return "", err
	}
	text := make([]byte, length[0])
	_, err := io.ReadFull(from, text)
	return string(text), err
}
