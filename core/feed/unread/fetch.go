package unread

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	askTimeout = 10 * time.Second // for one batch
	// attempts is how often a member asks before it takes the word of a majority that changes are lost.
	attempts   = 3
	retryPause = 300 * time.Millisecond
)

// request is the body of question.Unread, in the format of gob. A member answers only if its state has come as far as the
// last two fields say, so that it hides all that the asker cannot know of.
type request struct {
	Query    Query
	Zxid     int64
	Accounts uint64 // the version of the table
}

// answer is the answer to a request.
type answer struct {
	To      sdk.Position
	Lost    bool
	Behind  bool   // the member has not come so far, and says nothing else
	Content []byte // see encodeEntries
	Checked int64  // the member has applied the changes of ACLs up to this zxid
}

var errBehind = errors.New("the member has not come so far")

// Answer answers question.Unread.
func (k *Keeper) Answer(ctx context.Context, body []byte) ([]byte, error) {
	var r request
	if err := gob.NewDecoder(bytes.NewReader(body)).Decode(&r); err != nil {
		return nil, err
	}
	if r.Query.Selection == nil || len(r.Query.Selection.Paths) == 0 {
		return nil, errors.New("the request has no paths")
	}
	var checked int64
	var behind bool
	k.cfg.Store.View(func(s *fsm.State) {
		checked = s.Zxid
		behind = s.Zxid < r.Zxid || s.Accounts.Version() < r.Accounts
	})
	r.Query.Until = earlier(r.Query.Until, sdk.PositionAfter(checked))
	if behind || !r.Query.From.Before(r.Query.Until) {
		return encode(answer{Behind: true})
	}
	batch, err := k.readOwn(ctx, &r.Query, k.cfg.Changes.FactsAfter)
	if err != nil {
		return nil, err
	}
	content, err := encodeEntries(batch.Entries)
	if err != nil {
		return nil, err
	}
	return encode(answer{To: batch.To, Lost: batch.Lost, Content: content, Checked: checked})
}

func encode(v any) ([]byte, error) {
	var out bytes.Buffer
	err := gob.NewEncoder(&out).Encode(v)
	return out.Bytes(), err
}

// fetch reads from another member. The batch is lost if a majority lacks its start, this member included.
func (k *Keeper) fetch(ctx context.Context, q *Query) (Batch, error) {
	r := request{Query: *q}
	k.cfg.Store.View(func(s *fsm.State) {
		r.Zxid = max(k.cfg.Changes.FactsAfter(s), s.AppliedAfter())
		r.Accounts = s.Accounts.Version()
	})
	body, err := encode(r)
	if err != nil {
		return Batch{}, err
	}
	for attempt := 1; ; attempt++ {
		others := k.cfg.Store.OtherMembers(k.cfg.ID)
		found, lacking, err := k.askAll(ctx, others, body, q.Until)
		last := attempt == attempts || errors.Is(err, context.DeadlineExceeded)
		switch {
		case !found.Lost:
			entries, err := decodeEntries(found.Content)
			if err != nil {
				return Batch{}, err
			}
			return k.recheck(ctx, q, Batch{Entries: entries, To: found.To}, found.Checked+1, func(*Entry) bool { return false })
		case err == nil, last && 2*(lacking+1) > len(others)+1:
			return Batch{To: found.To, Lost: true}, nil
		case last, !sleep.For(ctx, retryPause):
			return Batch{}, fmt.Errorf("%w: this member lacks unread changes, and cannot fetch them: %w", sdk.ErrNotServing, err)
		}
	}
}

// askAll returns the first answer that has changes. Otherwise the answer is lost up to the earliest position that a member
// has, and askAll also returns the number of members that have said so, and the errors of the others.
func (k *Keeper) askAll(ctx context.Context, members []string, body []byte, until sdk.Position) (found answer, lacking int, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	type result struct {
		answer
		err error
	}
	results := make(chan result, len(members))
	for _, member := range members {
		go func() { // ends with ctx
			var r result
			text, err := k.cfg.Peers.Call(ctx, member, question.Unread, body)
			if err == nil {
				err = gob.NewDecoder(bytes.NewReader(text)).Decode(&r.answer)
			}
			if err == nil && r.Behind {
				err = errBehind
			}
			if err != nil {
				r.err = fmt.Errorf("member %s: %w", member, err)
			}
			results <- r
		}()
	}
	found = answer{To: until, Lost: true}
	for range members {
		switch r := <-results; {
		case r.err != nil:
			err = r.err
		case !r.Lost:
			return r.answer, 0, nil
		default:
			found.To = earlier(found.To, r.To)
			lacking++
		}
	}
	return found, lacking, err
}
