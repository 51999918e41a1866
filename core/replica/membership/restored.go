package membership

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/backup/leap"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Each member is restored on its own, so two restores of one backup give equal folders. They become different clusters when
// they start. A folder draws a ticket, and stays out of raft. The first member by name collects the tickets of a majority,
// and writes them into a charter with a random id. A member takes that id only if the charter has its ticket, and then keeps
// it. So no two folders of one member vote in one cluster, whichever members crash or return. A member that comes too late
// for the charter enters as one that has lost its data (rejoin.go).
//
// If the author of a charter dies before the others have read it, they write another one. So a member first only holds a
// charter, and takes its id when it has seen that a majority holds it. If too few members are left for that, it drops the
// charter and renews its ticket. It can then never hold a charter that it has passed over, so a charter that one member
// finds hopeless is so for good, and one that has a majority keeps it.

const (
	// founderWait is how long a majority waits for the other members.
	founderWait = 3 * time.Second
	// yieldTime is how long a member leaves the charter to one that has asked for its ticket and comes before it by name.
	// That one asks again sooner. Two charters would do no harm to data, but would cost time.
	yieldTime = 3 * peer.QuickReply
	// clockWait is how long a founder waits for its clock to pass the last term. That of a restored cluster's backup is up to
	// a second ahead.
	clockWait = 2 * time.Second
)

// founder brings a restored folder into a new cluster. The caller of Node.Begin runs begin, and the goroutine that brings
// the node into its cluster runs awaitCluster.
type founder struct {
	*local
	joiner *joiner
	watch  *leaderWatch

	list          []cluster.Member // of the restore, sorted; nil if begin has found nothing to wait for
	place         int              // of this node in list
	majoritySince time.Time        // since when a majority has been ready; zero: none is

	// lock guards the fields below. It is held during a write of the disk, and a wait for a mutex would stop simulated time.
	lock       chan struct{}
	charter    charter   // as it is on disk; awaitCluster, its only writer, reads it without the lock
	yieldUntil time.Time // see yieldTime
}

// begin is called before raft starts. It reports whether this node needs the other members to learn its cluster.
func (f *founder) begin() (waits bool, err error) {
	stored, err := f.Store.Get(keyCharter)
	if err == nil {
		f.charter, err = decodeCharter(stored)
	}
	if err != nil {
		return false, fmt.Errorf("log: read %s: %w", keyCharter, err)
	}
	list, err := f.Store.RestoredMembers()
	place := slices.IndexFunc(list, func(m cluster.Member) bool { return m.ID == f.Self.ID })
	switch {
	case err != nil, len(list) == 0:
		return false, err
	case place < 0:
		return false, fmt.Errorf("the data folder was restored for the members %v, and this is node %q: correct node.id", list, f.Self.ID)
	case len(list) > maxTickets:
		return false, fmt.Errorf("a restored cluster can begin with %d members, and not with %d", maxTickets, len(list))
	case len(list) == 1: // the caller writes the marker
		id := cluster.NewID(list)
		if err := f.joiner.checkRestoredAlone(id); err != nil {
			return false, err
		}
		return false, errors.Join(f.Store.SetCurrentTerm(f.firstTerm()), f.Store.SetCluster(id))
	}
	f.list, f.place = list, place
	if f.charter.backup == 0 {
		err = f.drawTicket()
	}
	f.Port.SetCluster(f.charter.backup.WithList(listID(list)))
	return true, err
}

func (f *founder) drawTicket() error {
	backup, err := f.Store.Cluster()
	if err != nil {
		return err
	}
	return f.store(f.undecided(backup, ticket(cluster.NewID(nil))), true) // the ticket is odd, and so never 0
}

// undecided returns a charter that has only the ticket of this node.
func (f *founder) undecided(backup cluster.ID, own ticket) charter {
	c := charter{backup: backup, tickets: make([]ticket, len(f.list))}
	c.tickets[f.place] = own
	return c
}

// firstTerm returns a term above those of the saved cluster, and of all earlier restores. It waits for the next block of
// terms, because another restore may have the present one.
func (f *founder) firstTerm() uint64 {
	last, _ := f.Store.End()
	if ahead := time.Until(time.UnixMicro(int64(last) + 1)); ahead > 0 && ahead < clockWait {
		sleep.For(f.ctx, ahead)
	}
	sleep.For(f.ctx, leap.TermBlock*time.Microsecond)
	return leap.Term(last, time.Now().UnixMicro())
}

// errYields means that another member is to write the charter.
var errYields = errors.New("it waits until a member whose name comes first begins the cluster: see /readyz there")

// store writes a charter to the disk, and only then shows it to the others. isOwn says that this node has made it.
func (f *founder) store(c charter, isOwn bool) error {
	f.lock <- struct{}{}
	defer func() { <-f.lock }()
	if isOwn && time.Now().Before(f.yieldUntil) {
		return errYields
	}
	if err := f.Store.Set(keyCharter, c.encode()); err != nil {
		return fmt.Errorf("log: write %s: %w", keyCharter, err)
	}
	f.charter = c
	return nil
}

// answer answers peer.RequestCharter.
func (f *founder) answer(r peer.Request) peer.Reply {
	f.lock <- struct{}{}
	defer func() { <-f.lock }()
	told := f.charter
	if cluster.ID(r.After) == told.backup && r.Member.Addr < f.Self.ID {
		f.yieldUntil = time.Now().Add(yieldTime)
	}
	if f.Port.RaftAllowed() && told.id != f.Port.Cluster() { // this node has come into its cluster in another way
		told = charter{id: f.Port.Cluster()}
	}
	return peer.Reply{Kind: peer.Done, Text: string(told.encode())}
}

// awaitCluster asks the other members until this node is part of a cluster. It returns false after Node.Stop.
func (f *founder) awaitCluster() bool {
	if f.list == nil {
		return true
	}
	start := time.Now()
	for pause := peer.MinPause; ; pause = min(2*pause, peer.MaxPause) {
		held := f.charter.id
		err := f.enter()
		if f.charter.id != held { // the others follow soon
			pause = peer.MinPause
		}
		if err == nil {
			err = f.Store.Mark(f.Port.Cluster()) // from now on the folder counts as started
		}
		if err == nil {
			f.joiner.takePart()
			return true
		}
		err = fmt.Errorf("this node was restored from a backup, and has no cluster yet: %w", err)
		f.watch.noLeader.Store(&err)
		if time.Since(start) > founderWait+quietTime && f.ctx.Err() == nil {
			f.Logger.WarnSometimes("restored", err.Error())
		}
		if !sleep.For(f.ctx, pause) {
			return false
		}
	}
}

// enter makes one attempt to store the id of a cluster.
func (f *founder) enter() (err error) {
	roll := f.callRoll(f.charter)
	if f.charter.id != 0 {
		return f.confirm(roll)
	}
	c, found := roll.charterForSelf()
	if id := roll.clusterToJoin(); id != 0 && !found {
		f.majoritySince = time.Time{}
		return f.joinLate(id)
	}
	if !found {
		if c, err = f.decide(roll); err != nil {
			return err
		}
	}
	if err := f.store(c, !found); err != nil {
		return err
	}
	roll.all[f.place].charter = c
	return f.confirm(roll)
}

// confirm adopts the stored charter if a majority holds it, and drops it if none ever will.
func (f *founder) confirm(roll rollCall) error {
	c := f.charter
	holders := roll.holders(c)
	if holders > len(f.list)/2 || c.id == c.backup { // no other member holds a stored charter of that form
		return f.adopt(c)
	}
	if !roll.isHopeless(c) {
		return fmt.Errorf("it needs a majority to begin cluster %v, and has %d of %d: start the other restored members", c.id, holders, len(f.list))
	}
	f.majoritySince = time.Time{}
	if err := f.store(f.undecided(c.backup, c.ticketAt(f.place).renewed()), false); err != nil {
		return err
	}
	return fmt.Errorf("too few members are left to begin cluster %v, so it asks them again", c.id)
}

// decide returns a new charter, or says what this node waits for.
func (f *founder) decide(roll rollCall) (charter, error) {
	c, ready, first := roll.draft()
	if ready <= len(f.list)/2 {
		f.majoritySince = time.Time{}
		return c, fmt.Errorf("it needs a majority of newly restored members, and has %d of %d. %s", ready, len(f.list), roll.describeAbsent())
	}
	if f.majoritySince.IsZero() {
		f.majoritySince = time.Now()
	}
	if ready < len(f.list) && time.Since(f.majoritySince) < founderWait {
		return c, fmt.Errorf("it waits %v for the other members. %s", founderWait, roll.describeAbsent())
	}
	if first != f.place {
		return c, errYields
	}
	c.id, c.term = cluster.RandomID(listID(f.list)), f.firstTerm()
	return c, nil
}

// adopt makes this node a founder of the cluster of its stored charter.
func (f *founder) adopt(c charter) error {
	if err := f.Transport.RaiseTerm(f.ctx, c.term); err != nil {
		return err
	}
	if err := errors.Join(f.Store.ForgetAdmission(), f.joiner.setCluster(c.id)); err != nil {
		return err
	}
	f.log.Info("the restored members begin a new cluster", "cluster", c.id)
	return nil
}

// joinLate has the leader of a cluster admit this node.
func (f *founder) joinLate(id cluster.ID) error {
	if err := f.joiner.askToReturn(id); err != nil {
		return fmt.Errorf("the others have begun cluster %v, and it waits until their leader admits it: %w", id, err)
	}
	f.log.Info("the other restored members have begun the cluster: this node votes when it has copied their log", "cluster", id)
	return nil
}
