package backlog

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

// Index describes the stream that [Fill] creates. Any goroutine may use it.
type Index struct {
	entries  []entry
	subjects []byte // of the entries, one after the other
	state    jetstream.StreamState

	mu      sync.Mutex // guards the closings of the backlog
	backlog *backlog
}

// entry describes a message.
type entry struct {
	zxid, time int64
	subject    int    // where its subject starts in Index.subjects
	size       uint32 // in the stream
	index      int32  // see record
}

// Survey reads the backlog without storing it. The index takes 32 bytes and the subject for each message within c.MaxBytes.
func Survey(ctx context.Context, c Config) (*Index, error) {
	b, err := open(ctx, c)
	if err != nil {
		return nil, err
	}
	if c.Turn != nil {
		c.Turn.Lock()
		defer c.Turn.Unlock()
	}
	x, dropped, subjects := &Index{backlog: b}, 0, b.newSubjectWindow(b.start())
	err = b.walk(ctx, b.start(), false, func(r *record) error {
		x.entries, x.subjects = withRoom(x.entries, 1), withRoom(x.subjects, len(r.subject))
		x.entries = append(x.entries, entry{r.zxid, r.time, len(x.subjects), uint32(r.size()), int32(r.index)})
		x.subjects = append(x.subjects, r.subject...)
		x.state.LastSeq, x.state.Bytes = r.sequence, x.state.Bytes+r.size()
		subjects.add(r)
		fitting := int(r.sequence - subjects.start().sequence)
		for ; len(x.entries)-dropped > fitting || c.MaxBytes > 0 && x.state.Bytes > uint64(c.MaxBytes); dropped++ {
			x.state.Bytes -= uint64(x.entries[dropped].size)
		}
		if dropped > len(x.entries)/4 {
			x.drop(dropped)
			dropped = 0
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	x.drop(dropped)
	if n := len(x.entries); n > 0 {
		x.state.Msgs, x.state.FirstSeq, x.state.NumSubjects = uint64(n), x.state.LastSeq-uint64(n)+1, x.countSubjects(nil)
		x.state.FirstTime, x.state.LastTime = time.Unix(0, x.entries[0].time).UTC(), time.Unix(0, x.entries[n-1].time).UTC()
	}
	return x, nil
}

// withRoom returns a list with room for n more. It doubles a full one, because append would copy it four times as often.
func withRoom[T any](list []T, n int) []T {
	if cap(list)-len(list) >= n {
		return list
	}
	return slices.Grow(list, len(list)+n)
}

// drop removes the first n entries.
func (x *Index) drop(n int) {
	if n == 0 {
		return
	}
	bytes := x.subjectEnd(n - 1)
	x.entries, x.subjects = slices.Delete(x.entries, 0, n), slices.Delete(x.subjects, 0, bytes)
	for i := range x.entries {
		x.entries[i].subject -= bytes
	}
}

func (x *Index) subjectEnd(i int) int {
	if i+1 < len(x.entries) {
		return x.entries[i+1].subject
	}
	return len(x.subjects)
}

func (x *Index) subject(i int) []byte { return x.subjects[x.entries[i].subject:x.subjectEnd(i)] }

// matches reports whether one of the filters matches the subject of an entry, or there are no filters.
func (x *Index) matches(i int, filters []string) bool {
	return len(filters) == 0 || slices.ContainsFunc(filters, func(filter string) bool {
		return server.SubjectMatchesFilter(string(x.subject(i)), filter)
	})
}

// countSubjects returns how many different subjects match the filters. It compares hashes of 64 bits.
func (x *Index) countSubjects(filters []string) uint64 {
	seed, hashes := maphash.MakeSeed(), make([]uint64, 0, len(x.entries))
	for i := range x.entries {
		if x.matches(i, filters) {
			hashes = append(hashes, maphash.Bytes(seed, x.subject(i)))
		}
	}
	slices.Sort(hashes)
	return uint64(len(slices.Compact(hashes)))
}

// atSequence returns the first entry with at least this sequence number, or the number of entries.
func (x *Index) atSequence(sequence uint64) int {
	return int(min(sequence-min(sequence, x.state.FirstSeq), x.state.Msgs))
}

// atTime returns the first entry that is not older than t, or the number of entries.
func (x *Index) atTime(t time.Time) int {
	return sort.Search(len(x.entries), func(i int) bool { return !time.Unix(0, x.entries[i].time).Before(t) })
}

// State returns the state of the stream, without consumers.
func (x *Index) State() jetstream.StreamState { return x.state }

// Pending returns how many messages a new consumer has yet to deliver.
func (x *Index) Pending(c jetstream.ConsumerConfig) (pending uint64) {
	filters, from := filtersOf(c), 0
	switch c.DeliverPolicy {
	case jetstream.DeliverNewPolicy:
		return 0
	case jetstream.DeliverLastPerSubjectPolicy:
		return x.countSubjects(filters)
	case jetstream.DeliverLastPolicy:
		if x.last(filters) < 0 {
			return 0
		}
		return 1
	case jetstream.DeliverByStartSequencePolicy:
		from = x.atSequence(c.OptStartSeq)
	case jetstream.DeliverByStartTimePolicy:
		if c.OptStartTime != nil {
			from = x.atTime(*c.OptStartTime)
		}
	}
	for i := from; i < len(x.entries); i++ {
		if x.matches(i, filters) {
			pending++
		}
	}
	return pending
}

// Start returns the sequence number from which a new consumer reads. Its filters may skip the first messages there.
func (x *Index) Start(c jetstream.ConsumerConfig) uint64 {
	from := 0
	switch c.DeliverPolicy {
	case jetstream.DeliverNewPolicy:
		return x.state.LastSeq + 1
	case jetstream.DeliverByStartSequencePolicy:
		return max(c.OptStartSeq, x.state.FirstSeq, 1)
	case jetstream.DeliverLastPolicy:
		from = max(x.last(filtersOf(c)), 0)
	case jetstream.DeliverByStartTimePolicy:
		if c.OptStartTime != nil {
			from = x.atTime(*c.OptStartTime)
		}
	}
	return max(x.state.FirstSeq, 1) + uint64(from)
}

func filtersOf(c jetstream.ConsumerConfig) []string {
	if c.FilterSubject != "" {
		return []string{c.FilterSubject}
	}
	return c.FilterSubjects
}

// last returns the last entry that matches the filters, or -1.
func (x *Index) last(filters []string) int {
	i := len(x.entries) - 1
	for i >= 0 && !x.matches(i, filters) {
		i--
	}
	return i
}

// Get answers a request for one message, as STREAM.MSG.GET does. If there is no such message or the request is invalid, it
// returns the [*server.ApiError] of that answer.
func (x *Index) Get(ctx context.Context, req server.JSApiMsgGetRequest) (*server.StoredMsg, error) {
	if req.Batch > 0 || req.MaxBytes > 0 || req.Seq > 0 && req.StartTime != nil ||
		(req.LastFor != "") == (req.Seq > 0 || req.NextFor != "" || req.StartTime != nil) {
		return nil, server.NewJSBadRequestError()
	}
	i := x.atSequence(req.Seq)
	if req.StartTime != nil {
		i = x.atTime(*req.StartTime)
	}
	switch {
	case req.LastFor != "":
		i = x.last([]string{req.LastFor})
	case req.NextFor != "":
		for filters := []string{req.NextFor}; i < len(x.entries) && !x.matches(i, filters); {
			i++
		}
	case req.StartTime == nil && req.Seq < x.state.FirstSeq:
		i = -1
	}
	if i < 0 || i >= len(x.entries) {
		return nil, server.NewJSNoMessageFoundError()
	}
	msg, err := x.build(ctx, x.entries[i], x.state.FirstSeq+uint64(i))
	if err == nil && req.NoHeaders {
		msg.Header = nil
	}
	return msg, err
}

// errChanged means that a new space has taken changes of the backlog since the survey.
var errChanged = errors.New("the change log no longer shows this change")

// build reads the change of an entry again, and returns its message with the privacy of the present.
func (x *Index) build(ctx context.Context, at entry, sequence uint64) (*server.StoredMsg, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.backlog
	e, msg := newEncoder(b.Format, b.Signer, true), stored{}
	switch at.index {
	case indexGap:
		msg = e.gap(at.zxid, sequence)
	case indexProgress:
		msg = e.progress(at.zxid, sequence)
	default:
		err := b.read(ctx, b.following(at.zxid-1), 1, func(txn *sdk.Transaction) error {
			if txn.Zxid != at.zxid || int(at.index) >= len(txn.Changes) {
				return errChanged
			}
			if _, err := b.readClosings(ctx); err != nil {
				return err
			}
			b.closings.Withhold(txn)
			msg = e.change(txn, int(at.index), sequence)
			return errEnough
		})
		if err != nil {
			return nil, err
		}
	}
	return &server.StoredMsg{
		Subject: msg.subject, Sequence: sequence, Header: msg.header, Data: msg.body, Time: time.Unix(0, at.time).UTC(),
	}, nil
}
