package core

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Nodes ask each other what clients have read that move from one to the other. A question begins with its kind, 1 byte.
// Integers are big endian, 8 bytes:
//
//	1  ids of sessions; the answer has for each the zxid up to which its client has read the events of all its lasting
//	   watches, and the sum of these watches (see read)
//	2  from a node that stops: for each session its id, such a zxid, and the sum; the answer is empty
//	3  nothing; the answer is a LinkStatus in JSON, of the leader only
//	4  the capacity.Report of the node that asks, then its id; the answer is the report of the node that is asked
//
// A node that does not know a kind answers with nothing.
const (
	askRead   = 1
	tellRead  = 2
	askLink   = 3
	askMemory = 4

	mostAsked = cluster.MaxText / 16
	mostTold  = (cluster.MaxText - 1) / 24
)

const (
	askTime    = 500 * time.Millisecond // for one question
	silentTime = 5 * time.Second        // how long a node is not asked that has not answered
)

// asker asks one other node, with one question at a time for all clients that wait meanwhile.
type asker struct {
	turn chan struct{} // of capacity one: held by the client whose goroutine asks

	mu     sync.Mutex // guards all below
	queue  []*asked
	silent time.Time // until then the node is not asked
}

// asked is one session in a question.
type asked struct {
	session int64
	answer  read
	done    chan struct{} // closed when there is an answer
}

// askRead asks all other members what a client has read, and returns the newest answer.
func (n *Node) askRead(ctx context.Context, id int64) (newest read) {
	var asking sync.WaitGroup
	var mu sync.Mutex // guards newest
	for _, member := range n.others() {
		asking.Go(func() {
			answer := n.askerOf(member).read(ctx, id, func(question string) (string, error) {
				return n.log.Ask(n.ctx, member, question, askTime)
			})
			mu.Lock()
			defer mu.Unlock()
			newest = newest.newer(answer)
		})
	}
	asking.Wait()
	return newest
}

// others are the ids of the other members.
func (n *Node) others() (ids []string) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	for _, m := range n.roster.Members() {
		if m.ID != n.cfg.ID {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func (n *Node) askerOf(member string) *asker {
	n.waitMu.Lock()
	defer n.waitMu.Unlock()
	a := n.askers[member]
	if a == nil {
		a = &asker{turn: make(chan struct{}, 1)}
		n.askers[member] = a
	}
	return a
}

// read asks about one session, and about others that wait.
func (a *asker) read(ctx context.Context, id int64, ask func(question string) (string, error)) read {
	own := &asked{session: id, done: make(chan struct{})}
	a.mu.Lock()
	if time.Now().Before(a.silent) {
		a.mu.Unlock()
		return read{}
	}
	a.queue = append(a.queue, own)
	a.mu.Unlock()
	for {
		select {
		case <-own.done:
			return own.answer
		case <-ctx.Done(): // another client may still ask for it
			return read{}
		case a.turn <- struct{}{}:
			a.askNext(ask)
			<-a.turn
		}
	}
}

// askNext asks about the sessions that wait longest. The caller has the turn.
func (a *asker) askNext(ask func(question string) (string, error)) {
	a.mu.Lock()
	batch := slices.Clone(a.queue[:min(len(a.queue), mostAsked)])
	a.queue = slices.Delete(a.queue, 0, len(batch))
	a.mu.Unlock()
	if len(batch) == 0 {
		return
	}
	question := []byte{askRead}
	for _, one := range batch {
		question = binary.BigEndian.AppendUint64(question, uint64(one.session))
	}
	answer, err := ask(string(question))
	if err != nil || len(answer) != 16*len(batch) {
		answer = string(make([]byte, 16*len(batch)))
		a.mu.Lock()
		a.silent = time.Now().Add(silentTime)
		a.mu.Unlock()
	}
	for i, one := range batch {
		one.answer = decodeRead([]byte(answer[16*i:]))
		close(one.done)
	}
}

func appendRead(dst []byte, r read) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(r.zxid)), r.set)
}

func decodeRead(b []byte) read {
	return read{int64(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:])}
}

// answerAsked answers the question of another node.
func (n *Node) answerAsked(ctx context.Context, question string) string {
	if question == "" {
		return ""
	}
	kind, rest := question[0], []byte(question[1:])
	switch kind {
	case askRead:
		ctx, cancel := context.WithTimeout(ctx, askTime/2)
		defer cancel()
		var answer []byte
		for ; len(rest) >= 8; rest = rest[8:] {
			p := n.awaitParted(ctx, int64(binary.BigEndian.Uint64(rest)), nil)
			answer = appendRead(answer, p.read)
		}
		return string(answer)
	case askMemory:
		return n.memory.answer(rest)
	case askLink:
		return n.linkText()
	case tellRead:
		for ; len(rest) >= 24; rest = rest[24:] {
			n.noteTold(int64(binary.BigEndian.Uint64(rest)), decodeRead(rest[8:]))
		}
	}
	return ""
}

// noteTold notes what another node knows of a session.
func (n *Node) noteTold(id int64, told read) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	if n.sessions.Get(id) != nil {
		p := n.parted[id]
		p.read, p.at = p.newer(told), time.Now()
		n.parted[id] = p
	}
}

// tellOthers tells the other members what the clients of this node have read, because it stops and cannot be asked later.
func (n *Node) tellOthers() {
	ctx, cancel := context.WithTimeout(context.Background(), partTime)
	defer cancel()
	n.mu.RLock()
	n.watchMu.Lock()
	known := maps.Clone(n.parted)
	n.watchMu.Unlock()
	n.mu.RUnlock()
	var questions []string
	question := []byte{tellRead}
	for id, p := range known {
		if p.zxid == 0 {
			continue
		}
		question = binary.BigEndian.AppendUint64(question, uint64(id))
		if question = appendRead(question, p.read); len(question) > 24*(mostTold-1) {
			questions, question = append(questions, string(question)), []byte{tellRead}
		}
	}
	if len(question) > 1 {
		questions = append(questions, string(question))
	}
	var telling sync.WaitGroup
	for _, member := range n.others() {
		telling.Go(func() {
			for _, question := range questions {
				if _, err := n.log.Ask(ctx, member, question, askTime); err != nil {
					return // it has stopped, or belongs to an earlier release
				}
			}
		})
	}
	telling.Wait()
}
