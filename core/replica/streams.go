package replica

import (
	"fmt"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/replica/peer"
)

// registeredStream is a forwarding stream of a follower that the proposer of the leader accepts.
type registeredStream struct {
	*peer.FollowerStream
	done chan struct{} // closed when everything that came through it is processed
}

// serve takes records and reports from a follower until the stream breaks.
func (p *proposer) serve(in *peer.FollowerStream, report func([]byte)) error {
	s, err := p.addStream(in)
	if err != nil {
		return err
	}
	defer p.removeStream(s)
	if err := in.Accept(); err != nil {
		return err
	}
	for {
		kind, payload, err := in.Next()
		if err != nil {
			return err
		}
		if kind == peer.FrameReport {
			report(slices.Clone(payload))
		} else if err := p.forward(in.From, payload); err != nil {
			return err
		}
	}
}

// addStream registers a follower's stream. An older stream of the same follower is closed first, and everything that came
// through it is processed: the follower has reported those records as lost, and they must not follow the records of the new
// stream.
func (p *proposer) addStream(in *peer.FollowerStream) (*registeredStream, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for old := p.streams[in.From]; old != nil; old = p.streams[in.From] {
		p.mu.Unlock()
		old.Close()
		<-old.done
		p.mu.Lock()
	}
	if p.cause != nil {
		return nil, fmt.Errorf("this node does not lead in term %d any more: %w", p.term, p.cause)
	}
	s := &registeredStream{FollowerStream: in, done: make(chan struct{})}
	p.streams[in.From] = s
	p.serving.Add(1)
	return s, nil
}

func (p *proposer) removeStream(s *registeredStream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.streams, s.From)
	close(s.done)
	p.serving.Done()
}

// followers lists the followers that have a stream, sorted.
func (p *proposer) followers() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.streams))
}

// bytesFrom returns peer.Confirmation.Forwarded for a follower.
func (p *proposer) bytesFrom(id string) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch s := p.streams[id]; {
	case p.forwarded.size >= maxForwarded:
		return peer.QueueFull
	case s != nil:
		return s.BytesRead()
	}
	return 0
}

// closeStreams closes the streams of nodes whose proposals the leader no longer accepts.
func (p *proposer) closeStreams(mayForward func(id string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, s := range p.streams {
		if !mayForward(id) {
			s.Close()
		}
	}
}
