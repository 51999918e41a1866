package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// The first byte of a connection says what it is for. None of them is a letter or begins TLS, so a program that connects to
// the wrong port is noticed. Except for requests, the 8 bytes of the cluster's id follow, big endian. A connection that
// names its receiver begins as a request, and has its kind in there: see sendNames.
const (
	kindRaft     = 0xA1
	kindForward  = 0xA2
	kindRequest  = 0xA3
	kindSnapshot = 0xA4
	kindLink     = 0xA5
	kindAppends  = 0xA7
	kindReports  = 0xA8 // also question streams and call streams, which its hello tells apart
	kindEntries  = 0xAC

	// 0xA6, 0xA9 to 0xAB and 0xAD were in use, and stay free.

	firstByteOfTLS = 0x16 // RFC 8446, 5.1
)

// greetTimeout is how long a new connection may take until it has said what it is for.
const greetTimeout = 3 * time.Second

var (
	errNotGrove     = errors.New("it is not a Grove node, or one of another version")
	errWantsTLS     = errors.New("it speaks TLS, and this node has no tls.peer_certificate")
	errOtherCluster = errors.New("it belongs to another cluster")
)

// isKind reports whether this release knows a kind of connection.
func isKind(kind byte) bool {
	return slices.Contains([]byte{kindRaft, kindForward, kindRequest, kindSnapshot, kindLink, kindAppends, kindReports, kindEntries}, kind)
}

// greeting is the beginning of a connection without names.
func greeting(kind byte, id cluster.ID) []byte {
	if kind == kindRequest {
		return []byte{kind}
	}
	return binary.BigEndian.AppendUint64([]byte{kind}, uint64(id))
}

// readGreeting gives the kind of a connection.
func (p *Port) readGreeting(conn net.Conn) (kind byte, err error) {
	var head [9]byte
	if _, err := io.ReadFull(conn, head[:1]); err != nil || head[0] == kindRequest {
		return head[0], err
	}
	switch {
	case head[0] == firstByteOfTLS:
		return 0, errWantsTLS
	case !isKind(head[0]):
		return 0, errNotGrove
	}
	if _, err := io.ReadFull(conn, head[1:]); err != nil {
		return 0, err
	}
	if id := cluster.ID(binary.BigEndian.Uint64(head[1:])); id != p.Cluster() {
		p.warnOtherCluster(conn, id)
		return 0, errOtherCluster
	}
	return head[0], nil
}

// warnUnknown logs that a connection was closed because it made no sense: a program connected to the wrong port, a node has
// the wrong certificate, or a node speaks another version of the protocol. A sender that has given up is no such case.
func (p *Port) warnUnknown(conn net.Conn, err error) {
	gaveUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	if gaveUp || errors.Is(err, errOtherCluster) || p.ctx.Err() != nil {
		return
	}
	p.logger.WarnSometimes("unknown peer", "a connection to the peer port was refused", "from", conn.RemoteAddr(), "error", err)
}

// warnOtherCluster logs that a node of another cluster connected: an address, or a data folder, is wrong somewhere.
func (p *Port) warnOtherCluster(conn net.Conn, id cluster.ID) {
	hint := "an address or cluster.members is wrong, or a restore has left out a member"
	if p.isRetired(id) {
		hint = retiredAdvice
	}
	p.logger.WarnSometimes("other cluster", "a node of another cluster was refused", "from", conn.RemoteAddr(), "its_cluster", id,
		"this_cluster", p.Cluster(), "hint", hint)
}

// An address does not identify a member: the address of a dead member can lead to a live one, and a leader would count the
// replies of that one twice. So a connection between members begins with a greeting that names its sender and its receiver,
// and the sender waits until the receiver has accepted it.
//
// The greeting has the form of a request, which every node answers without a warning:
//
//	request  RequestHasData; After is namingMark plus the kind of the connection; the id is that of the receiver, and the
//	         address is the id of the sender
//	reply    Done with the value namingMark: the connection continues as one of that kind, and the text has a
//	         feature level of the receiver (releases.go). Refused: the text says why
const (
	namingMark = 0x6E616D6564000000 // "named"
	kindBits   = 0xFF
)

// wrongMemberError says that an address leads to another member than the one for which a connection was meant.
type wrongMemberError struct {
	meant   cluster.Member
	reached string
}

func (e *wrongMemberError) Error() string {
	return fmt.Sprintf("the address %s leads to %s, and not to %s", e.meant.Addr, e.reached, e.meant.ID)
}

// refusalError is the refusal of a greeting for another reason, as by a node of another cluster.
type refusalError struct{ reply Reply }

func (e *refusalError) Error() string { return "it refused the connection: " + e.reply.Text }

// wrongMemberText matches the refusal of a greeting that names another member.
var wrongMemberText = regexp.MustCompile(`^this node is (.*?), and not `)

// otherClusterText begins the refusal of a node of another cluster.
const otherClusterText = "this is cluster "

// unknownKindText is the refusal of a kind of connection that a later release has added.
const unknownKindText = "this release does not know the kind of connection"

// self is the id of this node; "" before it has a transport.
func (p *Port) self() string {
	if t := p.transport.Load(); t != nil {
		return string(t.self)
	}
	return ""
}

// sendNames sends the greeting of a named connection, and returns no error when the right member has answered.
func (p *Port) sendNames(conn net.Conn, kind byte, to cluster.Member) (release, error) {
	names := Request{Kind: RequestHasData, Cluster: p.Cluster(), After: namingMark | uint64(kind), Member: cluster.Member{ID: to.ID, Addr: p.self()}}
	if kind == kindRequest && !p.RaftAllowed() {
		names.Cluster = 0 // this node does not know its cluster yet; the request says which one it means
	}
	if _, err := conn.Write(appendRequest(greeting(kindRequest, 0), names)); err != nil {
		return recentRelease, err
	}
	reply, err := readReply(conn)
	switch {
	case err != nil:
		return recentRelease, err
	case reply.Kind == Done:
		return releaseOf(reply), nil
	}
	if found := wrongMemberText.FindStringSubmatch(reply.Text); found != nil && !strings.HasPrefix(reply.Text, otherClusterText) {
		return recentRelease, &wrongMemberError{meant: to, reached: found[1]}
	}
	return recentRelease, &refusalError{reply}
}

// hasNames reports whether a request is the greeting of a named connection.
func hasNames(r Request) bool { return r.Kind == RequestHasData && r.After&^kindBits == namingMark }

// acceptNames answers the greeting of a named connection. It returns the kind of the connection, and whether it has
// accepted it.
func (p *Port) acceptNames(conn net.Conn, names Request) (kind byte, ok bool) {
	kind = byte(names.After & kindBits)
	refusal := p.checkNames(conn, kind, names)
	reply := Reply{Kind: Done, Value: namingMark, Text: greetingText}
	if refusal != "" {
		reply = Reply{Kind: Refused, Text: refusal}
	}
	_, err := conn.Write(appendReply(nil, reply))
	return kind, refusal == "" && err == nil && conn.SetDeadline(time.Now().Add(greetTimeout)) == nil
}

// checkNames logs and returns the reason why this node refuses a named connection; "" if it accepts it.
func (p *Port) checkNames(conn net.Conn, kind byte, names Request) (refusal string) {
	sender, receiver := names.Member.Addr, names.Member.ID
	switch self := p.self(); {
	case !p.MayBelongTo(names.Cluster) && (kind != kindRequest || names.Cluster != 0):
		p.warnOtherCluster(conn, names.Cluster)
		if receiver == self && kind == kindRaft {
			p.stranger.Store(&stranger{sender, names.Cluster, time.Now()})
		}
		return fmt.Sprintf(otherClusterText+"%v, and not %v", p.Cluster(), names.Cluster)
	case self != "" && receiver != self && !planted.Is("unnamed-connections"):
		p.logger.WarnSometimes("meant for another", "a connection for another member was refused: its address leads to this node",
			"meant_for", receiver, "sender", sender, "from", conn.RemoteAddr())
		return fmt.Sprintf("this node is %s, and not %s", self, receiver)
	case kind != kindRequest && names.Cluster != p.Cluster(): // the sender may be of another installation
		return "this node has no data, and does not belong to the cluster yet"
	case p.releases.isOld(sender):
		return oldReleaseText
	case !isKind(kind):
		p.warnUnknown(conn, errNotGrove)
		return unknownKindText
	}
	return ""
}

// stranger is a member of another cluster whose raft has connected to this node by its name.
type stranger struct {
	id      string
	cluster cluster.ID
	at      time.Time
}

// LastStranger returns which member of another cluster has last taken this node for one of its own, and when.
func (p *Port) LastStranger() (id string, at time.Time) {
	if s := p.stranger.Load(); s != nil && s.cluster != p.Cluster() { // a node without data may have joined that cluster since
		return s.id, s.at
	}
	return "", time.Time{}
}

// warnWrongMember logs the error of a connection if it has reached another member than it was meant for.
func (p *Port) warnWrongMember(err error) {
	if wrong, ok := errors.AsType[*wrongMemberError](err); ok {
		p.logger.WarnSometimes("wrong member "+wrong.meant.ID, "the address of a member leads to another member",
			"member", wrong.meant.ID, "address", wrong.meant.Addr, "reached", wrong.reached)
	}
}

var errRetired = errors.New("this member is retired, and connects to no other member")

// retiredAdvice is the next step when a member of a retired cluster connects.
const retiredAdvice = "Its cluster is retired, because a rescue has replaced it. If this warning lasts, that server may still serve " +
	"old data: stop it"

// SetRetired tells the port how to recognize a cluster that a rescue has replaced. A member of a retired cluster still
// answers, and opens no connections.
func (p *Port) SetRetired(is func(cluster.ID) bool) { p.retired.Store(&is) }

func (p *Port) isRetired(id cluster.ID) bool {
	is := p.retired.Load()
	return is != nil && (*is)(id)
}

// StrangerAdvice returns the next step for the member of LastStranger, or "" if the port does not know its cluster.
func (p *Port) StrangerAdvice() string {
	if s := p.stranger.Load(); s != nil && p.isRetired(s.cluster) {
		return retiredAdvice
	}
	return ""
}
