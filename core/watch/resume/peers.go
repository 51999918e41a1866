package resume

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/question"
)

// Members exchange positions with two questions. All numbers have 8 bytes and are big-endian. A position is its zxid and the
// sum of its watches.
//
//	question.GetPositions    a list of session ids; the answer has a position for each
//	question.StorePositions  a list of session ids, each followed by its position; the answer is empty
const (
	idSize       = 8
	positionSize = 16

	// So many fit into one question.
	maxAsked  = cluster.MaxText / positionSize                  // sessions in one GetPositions
	maxStored = (cluster.MaxText - 1) / (idSize + positionSize) // sessions in one StorePositions
)

func appendID(dst []byte, id int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(id)) }

func decodeID(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }

func appendPosition(dst []byte, p position) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(p.zxid)), p.watches)
}

func decodePosition(b []byte) position {
	return position{int64(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint64(b[8:])}
}

// AnswerGet answers question.GetPositions.
func (s *Service) AnswerGet(ctx context.Context, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, question.Timeout/2)
	defer cancel()
	var answer []byte
	for ; len(body) >= idSize; body = body[idSize:] {
		answer = appendPosition(answer, s.awaitRecord(ctx, decodeID(body), nil).position)
	}
	return answer, nil
}

// AnswerStore takes the positions of question.StorePositions.
func (s *Service) AnswerStore(_ context.Context, body []byte) ([]byte, error) {
	for ; len(body) >= idSize+positionSize; body = body[idSize+positionSize:] {
		id, sent := decodeID(body), decodePosition(body[idSize:])
		if _, exists := s.cfg.Store.Session(id); exists {
			s.update(id, func(r *record) { r.position = r.position.later(sent) })
		}
	}
	return nil, nil
}

// HandOff sends all positions to the other members, because this server stops and cannot be asked later.
func (s *Service) HandOff() {
	ctx, cancel := context.WithTimeout(context.Background(), question.Scale(s.cfg.Peers, closeTimeout))
	defer cancel()
	var all []byte
	s.mu.Lock()
	for id, r := range s.records {
		if r.position.zxid != 0 {
			all = appendPosition(appendID(all, id), r.position)
		}
	}
	s.mu.Unlock()
	var senders sync.WaitGroup
	for _, member := range s.cfg.Store.OtherMembers(s.cfg.ID) {
		senders.Go(func() {
			for body := range slices.Chunk(all, maxStored*(idSize+positionSize)) {
				if _, err := question.Ask(ctx, s.cfg.Peers, member, question.StorePositions, body); err != nil {
					return // the member has stopped
				}
			}
		})
	}
	senders.Wait()
}

// askMembers asks all other members for a client's position, and returns the latest.
func (s *Service) askMembers(ctx context.Context, id int64) (latest position) {
	members := s.cfg.Store.OtherMembers(s.cfg.ID)
	answers := make([]position, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() { answers[i] = s.askerFor(member).position(ctx, id) })
	}
	asking.Wait()
	for _, answer := range answers {
		latest = latest.later(answer)
	}
	return latest
}

func (s *Service) askerFor(member string) *asker {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.askers[member] == nil {
		s.askers[member] = &asker{turn: make(chan struct{}, 1), ask: func(body []byte) ([]byte, error) {
			return question.Ask(s.ctx, s.cfg.Peers, member, question.GetPositions, body)
		}}
	}
	return s.askers[member]
}
