package revisions

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/sdk"
)

// A request has a root and a position, as three numbers of 8 bytes. The answer is the file of the block with the events just
// before that position, in clear text, or one of these.
const (
	answerNone  = "none"
	answerLater = "later" // the member has not come so far, or cannot read the file now
)

const (
	// patience is the number of rounds without an answer after which readers no longer wait for missing events.
	patience = 4
	// askTimeout limits the wait for one block. It doubles with each round without an answer, up to maxDoublings times, so
	// that a large block crosses a slow link.
	askTimeout   = 10 * time.Second
	maxDoublings = 5
	// maxPause is the longest time between two rounds.
	maxPause = time.Minute
)

// Answer answers question.Revisions with the block for which another member asks.
func (k *Archive) Answer(ctx context.Context, request []byte) ([]byte, error) {
	var numbers [3]int64
	if _, err := binary.Decode(request, binary.BigEndian, &numbers); err != nil {
		return []byte(answerNone), nil
	}
	b, head, answer := k.blockBefore(numbers[0], position{numbers[1], numbers[2]})
	if b == nil {
		return []byte(answer), nil
	}
	p, err := k.loadBlock(ctx, b)
	if err != nil {
		return []byte(answerLater), nil
	}
	stored, err := seal(head, p.content, nil, new(buffers))
	if err != nil {
		return []byte(answerLater), nil
	}
	return stored, nil
}

// blockBefore returns the block with the events just before a position and its header, or else the answer.
func (k *Archive) blockBefore(id int64, at position) (*block, header, string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, h := range k.roots {
		if h.id != id {
			continue
		}
		if h.revision < at.roundUp() {
			break
		}
		for _, b := range h.blocks[max(h.search(at)-1, 0):] {
			if !b.after.before(at) {
				break
			}
			if !b.last.before(at) {
				return b, b.header, ""
			}
		}
		return nil, header{}, answerNone
	}
	return nil, header{}, answerLater
}

// Fetch gets missing events from the other members, the newest first, until ctx ends.
func (k *Archive) Fetch(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.lacking:
		case <-again:
		}
		k.mu.Lock()
		roots := maps.Clone(k.roots)
		k.mu.Unlock()
		pause := maxPause
		for root, h := range roots {
			pause = min(pause, k.complete(ctx, root, h))
		}
		select { // the round itself has left a token
		case <-k.lacking:
		default:
		}
		if again = nil; k.lacks(roots, &pause) {
			again = time.After(pause)
		}
	}
}

// lacks reports whether a history is incomplete. It clears the pause if the last round has not tried that one.
func (k *Archive) lacks(tried map[sdk.KeyRoot]*history, pause *time.Duration) (lacks bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for root, h := range k.roots {
		if h.incomplete() {
			if lacks = true; tried[root] != h || h.failures == 0 {
				*pause = 0
			}
		}
	}
	return lacks
}

// complete fetches what a history lacks until no member sends more. It returns the time after which to try again.
func (k *Archive) complete(ctx context.Context, root sdk.KeyRoot, h *history) time.Duration {
	others, fetched := k.cfg.Store.OtherMembers(k.cfg.ID), 0
	for members, certain := others, true; ctx.Err() == nil; {
		k.mu.Lock()
		at, incomplete, timeout := h.begin, h.incomplete(), askTimeout<<min(h.failures, maxDoublings)
		k.mu.Unlock()
		if !incomplete {
			if fetched > 0 {
				k.cfg.Logger.Info("has fetched earlier revisions of keys from other members", "root", string(root), "files", fetched)
			}
			break
		}
		if len(members) == 0 {
			return k.giveUp(root, h, at, certain)
		}
		b, err := k.ask(ctx, members[0], h.id, at, timeout)
		if b == nil {
			members, certain = members[1:], certain && err == nil
			continue
		}
		k.insert(h, b)
		k.flush(ctx, false) // the quota may end the fetch
		i := slices.Index(others, members[0])
		members, certain = slices.Concat(others[i:], others[:i]), true // the others may have what this one lacks
		fetched++
	}
	return maxPause
}

var errLater = errors.New("the member cannot answer now")

// ask returns the block of a member with the events just before a position, or nil if it has none.
func (k *Archive) ask(ctx context.Context, member string, id int64, at position, timeout time.Duration) (*block, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, _ := binary.Append(nil, binary.BigEndian, [...]int64{id, at.revision, at.part}) // the type has a fixed size
	answer, err := k.cfg.Peers.Call(ctx, member, question.Revisions, request)
	if string(answer) == answerNone {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	head, p, err := unseal(answer, nil)
	if err != nil || head.root != id || !head.after.before(at) || head.last.before(at) {
		return nil, errLater
	}
	head.last, head.lastZxid = at, head.firstZxid // the member may be ahead of this one, and of its snapshot
	return &block{header: head, page: p, dirty: true}, nil
}

// insert adds a fetched block to a history.
func (k *Archive) insert(h *history, b *block) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !h.gone {
		h.blocks, h.failures = append(h.blocks, b), 0
		k.arrange(h)
	}
}

// giveUp notes that no member has sent the events before a position. If that is certain, they count as compacted for good.
// It returns the time after which to try again.
func (k *Archive) giveUp(root sdk.KeyRoot, h *history, at position, certain bool) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	if h.failures++; certain {
		h.base = max(h.base, at.roundUp())
	}
	if certain || h.failures == patience {
		k.cfg.Logger.Info("no member sends the earlier revisions of keys, so they count as compacted", "root", string(root), "floor", at.roundUp())
	}
	k.arrange(h)
	return min(250*time.Millisecond<<min(h.failures, 10), maxPause)
}
