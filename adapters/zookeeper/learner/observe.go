package learner

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/sdk"
)

// Events takes what the leader sends. An error ends the connection.
type Events interface {
	// Leader says that a server has answered, which leads the ensemble. The zxids of its epoch begin after this one.
	Leader(server string, zxid int64) error
	// Begin begins a copy of the whole ensemble, which contains all transactions up to zxid, and perhaps parts of later ones.
	Begin(zxid int64) error
	// Visitor gets what the copy has.
	zkdata.Visitor
	// Txn is called for every committed transaction after zxid, in their order. The transaction may be kept.
	Txn(*zkdata.Txn) error
	// Voters says at which addresses the voting servers of the ensemble elect their leader.
	Voters([]string) error
	// Ready says that everything has come that had been committed when the leader answered.
	Ready() error
	// Newest says what zxid the leader has given last.
	Newest(zxid int64)
	// Idle is called when nothing more has arrived yet.
	Idle() error
	// Stopped says that the ensemble has stopped, and that everything has come that it had committed.
	Stopped() error
}

// session is a connection with the leader.
type session struct {
	*wire
	server   string
	epoch    int64 // first zxid of the leader's epoch
	acked    bool  // the leader expects answers to its pings
	ready    bool  // everything has come that had been committed when the leader answered
	proposed []packet
	roll     *roll
	pulse    pulse
}

// endWith closes the connection when ctx ends, until stop is called.
func (s *session) endWith(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { s.socket.Close() })
}

const (
	// observerID is the server id that this observer gives. No server of an ensemble has it: they have 1 to 255.
	observerID      = 0x47726F7665
	protocolVersion = 0x10000
)

// introduce begins the protocol, and learns the epoch. It claims to know no epoch, so that it has no part in choosing one.
func (s *session) introduce() error {
	info := binary.BigEndian.AppendUint64(nil, observerID)
	info = binary.BigEndian.AppendUint32(info, protocolVersion)
	info = binary.BigEndian.AppendUint64(info, 0) // version of the configuration that it knows
	if err := s.send(packet{kind: typeObserverInfo, data: info}); err != nil {
		return err
	}
	p, err := s.receive()
	if err == nil && p.kind != typeLeaderInfo {
		err = fmt.Errorf("the server answers with a packet of type %d: it is no leader of ZooKeeper 3.5 or later", p.kind)
	}
	s.epoch = p.zxid
	return err
}

// errTruncated says that the leader lacks transactions that the observer has.
var errTruncated = errors.New("the ensemble has lost transactions that it had committed")

// Observe attaches to the leader and gives what it sends to an Events, until ctx ends, the connection breaks, or the Events
// returns an error. zxid is the last transaction that the Events has, 0 for none.
func (e *Ensemble) Observe(ctx context.Context, servers []string, zxid int64, to Events) error {
	err := e.observe(ctx, servers, zxid, to)
	if errors.Is(err, errTruncated) {
		err = e.observe(ctx, servers, 0, to)
	}
	return err
}

func (e *Ensemble) observe(ctx context.Context, servers []string, zxid int64, to Events) error {
	var known Quorum
	if to, ok := to.(QuorumEvents); ok {
		known = to.Known()
	}
	s, err := e.find(ctx, known.extend(servers))
	if err != nil {
		return err
	}
	defer s.socket.Close()
	defer s.endWith(ctx)()
	s.roll = &roll{ensemble: e, leader: hostOf(s.server), remote: s.socket.RemoteAddr().(*net.TCPAddr).AddrPort(), quorum: known}
	var refreshing sync.WaitGroup
	defer refreshing.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	refreshing.Go(func() { s.roll.refresh(ctx) })
	if err := to.Leader(s.server, s.epoch); err != nil {
		return err
	}
	if err := s.synchronize(zxid, to); err != nil {
		return fmt.Errorf("%s: %w", s.server, err)
	}
	for {
		p, err := s.receive()
		if err != nil {
			return fmt.Errorf("%s: %w", s.server, errors.Join(err, e.reportEnd(ctx, s, err, to)))
		}
		s.pulse.beat(time.Now())
		err = s.take(ctx, &p, to)
		if err == nil && s.in.Buffered() == 0 {
			err = to.Idle()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.server, err)
		}
		if now := time.Now(); p.kind != typePing || now.Sub(s.pulse.heard) > e.speed().settled {
			s.pulse.busy = now
		}
	}
}

// synchronize tells the leader what this observer has, and takes the copy if there is one.
func (s *session) synchronize(zxid int64, to Events) error {
	// A leader of an earlier epoch lacks what this observer has. And no leader checks the first zxid of an epoch, which
	// belongs to no transaction, against its log.
	if zxid>>32 > s.epoch>>32 || uint32(zxid) == 0 && zxid != s.epoch {
		zxid = 0
	}
	noVote := []byte{0xff, 0xff, 0xff, 0xff} // in place of an epoch: this is no acknowledgement of the new one
	if err := s.send(packet{kind: typeAckEpoch, zxid: zxid, data: noVote}); err != nil {
		return err
	}
	p, err := s.receive()
	if err != nil {
		return err
	}
	switch p.kind {
	case typeDiff:
		if zxid == 0 {
			return to.Begin(0)
		}
		return nil
	case typeTrunc:
		return errTruncated
	case typeSnap:
		if err := to.Begin(p.zxid); err != nil {
			return err
		}
		if err := zkdata.ReadTree(s.in, to); err != nil {
			return err
		}
		return s.signature()
	}
	return fmt.Errorf("the leader begins with a packet of type %d", p.kind)
}

// signature reads what ends a copy.
func (s *session) signature() error {
	const signature = "\x00\x00\x00\x0aBenWasHere"
	got := make([]byte, len(signature))
	if _, err := io.ReadFull(s.in, got); err != nil {
		return err
	}
	if string(got) != signature {
		return errors.New("the copy of the tree does not end as it should")
	}
	return nil
}

// take acts on a packet that comes after the copy.
func (s *session) take(ctx context.Context, p *packet, to Events) error {
	switch p.kind {
	case typeProposal:
		s.proposed = append(s.proposed, *p)
	case typeCommit, typeCommitAndActivate:
		return s.commit(ctx, p.zxid, to)
	case typeInform:
		s.proposed = nil
		return s.transaction(ctx, p.data, to)
	case typeInformAndActivate:
		if len(p.data) < 8 {
			return errors.New("the leader announces another configuration without naming a leader")
		}
		return s.transaction(ctx, p.data[8:], to)
	case typeNewLeader:
		s.acked = true
		s.roll.learn(ctx, p.data)
		if err := s.roll.report(to); err != nil {
			return err
		}
		return s.send(packet{kind: typeAck, zxid: p.zxid})
	case typeUpToDate:
		if err := to.Ready(); err != nil {
			return err
		}
		s.ready = true
		return s.send(packet{kind: typeAck, zxid: s.epoch})
	case typePing:
		to.Newest(p.zxid)
		if s.acked {
			return errors.Join(s.send(packet{kind: typePing, zxid: p.zxid, data: []byte{}}), s.roll.report(to))
		}
	}
	return nil
}

// commit passes on the transaction that the leader has proposed under this zxid. An earlier proposal is still without a
// majority; an old leader sends it, and sends the whole transaction again when it is committed.
func (s *session) commit(ctx context.Context, zxid int64, to Events) error {
	for len(s.proposed) > 0 {
		next := s.proposed[0]
		s.proposed = s.proposed[1:]
		if next.zxid == zxid {
			return s.transaction(ctx, next.data, to)
		}
	}
	return fmt.Errorf("the leader commits transaction %#x, which it has not proposed", zxid)
}

func (s *session) transaction(ctx context.Context, data []byte, to Events) error {
	t, err := zkdata.ReadTxn(data)
	if err != nil {
		return err
	}
	if t.Type == sdk.OpReconfig {
		s.roll.learn(ctx, t.Data)
		if err := s.roll.report(to); err != nil {
			return err
		}
	}
	return to.Txn(&t)
}
