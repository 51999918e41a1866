package coretest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

// restores makes clusters of one backup. It runs on the virtual time of testing/synctest.
type restores struct {
	*secured
	origin    *script
	committed []sdk.Transaction // before the backup
	head      core.BackupReply
	state     []byte
	given     map[string]int // the cluster that has given out an id, a zxid or a revision; 0 is the origin
	clusters  int            // that were restored so far
}

// restoredRoot has the keys that each cluster writes after the backup.
const restoredRoot = "/restored"

// restoreTwice saves a quiet cluster, closes it, and restores it twice at the same addresses. A member of the first restore
// returns to the second.
func (x *secured) restoreTwice(s *script, committed []sdk.Transaction) {
	r := &restores{secured: x, origin: s, committed: committed, given: make(map[string]int)}
	s.mustDo(put(restoredRoot, ""), sdk.Op{Kind: sdk.OpCountRevisions, Path: restoredRoot})
	r.head, r.state = s.backUp()
	r.write(s)
	s.Close()

	first := r.newScript()
	defer first.Close()
	r.begin(first)
	r.verify(first, r.write(first))
	first.Close()

	second := r.newScript()
	defer second.Close()
	stale := s.rand.IntN(second.Size())
	second.voters = second.others(stale)
	s.note("%s returns from the first restore", second.Name(stale))
	own := second.seat(stale).dir
	second.startForeign(stale, first.seat(stale).dir)
	r.begin(second)
	written := r.write(second)
	if second.writes(stale) {
		x.violates("two restores are one cluster: %s of the first serves in the second", second.Name(stale))
	}
	second.Stop(stale)
	second.seat(stale).dir, second.seat(stale).disk = own, nil
	r.start(second, stale)
	r.verify(second, written)
	x.counts.add(doubleRestores, 1)
}

// backUp reads a backup from a member.
func (s *script) backUp() (head core.BackupReply, state []byte) {
	conn, err := s.connect(s.t.Context(), s.voters[0], sdk.Login{Identities: asBoss})
	must(s.t, err)
	defer conn.Close()
	ask := func(request core.BackupRequest) core.BackupReply {
		replies := exchange(s.t.Context(), conn, []sdk.Op{{Kind: sdk.OpReconfig, Members: new(request.Reshape())}})
		if len(replies) == 0 {
			s.t.Fatal("the healthy cluster gives no backup")
		}
		reply, err := core.ParseBackupReply(string(replies[0].Result.Data))
		if err != nil || reply.Error != "" {
			s.t.Fatalf("the backup fails: %v, %v, %s", replies[0].Code, err, reply.Error)
		}
		return reply
	}
	head = ask(core.BackupRequest{Do: "begin", Decided: true})
	for part := head; !part.End; state = append(state, part.Data...) {
		part = ask(core.BackupRequest{Do: "read", ID: head.ID})
	}
	return head, state
}

// newScript returns a script for three members that have no folders yet.
func (r *restores) newScript() *script {
	r.clusters++
	c := newCluster(r.origin.t, r.origin.seed, 3, brief, r.tune)
	c.ledger.report(r.violated)
	c.latency.Store(r.origin.latency.Load())
	return &script{Cluster: c, t: r.origin.t, rand: rand.New(rand.NewPCG(c.seed, uint64(500+r.clusters))), voters: []int{0, 1, 2}}
}

// startForeign starts a member with the folder of another cluster. It gets a ledger of its own.
func (s *script) startForeign(i int, dir string) {
	ours := s.ledger
	s.ledger, s.seat(i).dir = newLedger(), dir
	s.Start(i)
	s.ledger = ours
}

// start restores the folder of a member, and starts it.
func (r *restores) start(s *script, i int) {
	state, err := disk.DecompressSnapshot(bytes.NewReader(r.state))
	must(s.t, err)
	backup, err := core.MarkRestored(disk.Backup{
		Snapshot: state, Index: r.head.Index, Term: r.head.Term, Name: "the backup", Entries: func(func(disk.Stored, error) bool) {},
	})
	must(s.t, err, os.MkdirAll(s.seat(i).dir, 0o700))
	must(s.t, disk.CreateEncrypted(s.seat(i).dir, s.founders, backup, r.keysOf(s.Name(i))))
	logs, _ := filepath.Glob(filepath.Join(s.seat(i).dir, "wal/*.wal")) // the pattern is right
	for _, name := range logs {
		must(s.t, os.Truncate(name, segment)) // the rest is 64 MiB of zeros, which every start and every scrub would read
	}
	s.Start(i)
}

// begin restores the voters one after the other. One of them crashes at about the time at which they form their cluster.
func (r *restores) begin(s *script) {
	for _, i := range s.others() {
		s.sleep(0, 2*time.Second)
		r.origin.note("restore %d: %s starts", r.clusters, s.Name(i))
		r.start(s, i)
	}
	_, release := s.traps.catch(4*time.Second, func(diskWrite) bool { return true })
	release()
	s.sleep(0, time.Millisecond<<s.rand.IntN(11))
	i := s.others()[0]
	r.origin.note("restore %d: %s crashes", r.clusters, s.Name(i))
	s.Crash(i)
	s.restart(i)
}

// write adds keys through each voter, and returns how many. No other cluster may have given out the numbers in the replies.
func (r *restores) write(s *script) (keys int) {
	for ; keys < 4*len(s.voters); keys++ {
		s.voters = append(s.voters[1:], s.voters[0])
		m := s.mustDo(keysAt(restoredRoot, sdk.KeyTxn{Then: putKey(fmt.Sprint("/", r.clusters, "/", keys), "value")}))[0]
		r.gives(fmt.Sprintf("the zxid %#x", m.Zxid))
		r.gives(fmt.Sprint("the revision ", m.Result.Keys.Revision))
	}
	head, _ := s.backUp()
	r.gives(fmt.Sprint("the id ", head.Cluster))
	return keys
}

func (r *restores) gives(number string) {
	if other, given := r.given[number]; given {
		r.violates("two restores share a number: the clusters %d and %d give out %s", other, r.clusters, number)
	}
	r.given[number] = r.clusters
}

// awaitVotes waits until a member that came late has its vote. That changes the member list, which is part of a digest.
func (s *script) awaitVotes() {
	for _, i := range s.Running() {
		s.await("a late member gets no vote", func() bool {
			status, err := s.Node(i).Status(s.t.Context())
			return err == nil && !slices.ContainsFunc(status.Members, func(m sdk.Member) bool { return m.Observer })
		})
	}
	s.rest()
}

// verify checks that all members have the data and the accounts of the backup, and only the keys of their own cluster.
func (r *restores) verify(s *script, keys int) {
	s.rest()
	s.awaitVotes()
	ctx, digests := s.t.Context(), make(map[string]bool)
	count := &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: sdk.KeyPrefix("/")}, {Span: sdk.KeyPrefix(fmt.Sprint("/", r.clusters, "/"))}}}
	for _, i := range s.Running() {
		r.checkMember(ctx, s.Cluster, i, r.committed)
		got, err := s.Node(i).ReadKeys(ctx, restoredRoot, 0, count)
		must(s.t, err)
		if all, own := got.Steps[0].Count, got.Steps[1].Count; all != own || own != int64(keys) {
			r.violates("a write after a restore is lost: %s has %d of %d keys, and %d of other clusters", s.Name(i), own, keys, all-own)
		}
		digest, err := s.Digest(ctx, i)
		must(s.t, err)
		digests[digest] = true
	}
	if len(digests) > 1 {
		r.violates("the trees of restore %d differ", r.clusters)
	}
}
