package coretest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// This file has the stories of clients that stay through an election. It runs on the virtual time of testing/synctest.

// unnoticed returns a story in which the clients of the followers write without a pause, under validators, while a fault
// takes the leader away several times. None may lose its connection.
func unnoticed(fault func(s *story, leader int)) func(*story) {
	return func(s *story) {
		must(s.t, furnish(s.ctx, s.Cluster, "enforce"))
		for round := range 3 {
			leader := s.leaderOr(0)
			ctx, stop := context.WithCancel(s.ctx)
			var writers sync.WaitGroup
			for i := range 4 {
				follower := s.others(leader)[i%2]
				s.Slow(s.Name(follower), 15*time.Millisecond) // so writes are at every step of their way
				v := s.arrive(follower, 3*timeout)
				writers.Go(func() { s.writeOn(ctx, v, fmt.Sprint(round, "-", i)) })
			}
			time.Sleep(s.between(200*time.Millisecond, 400*time.Millisecond))
			fault(s, leader)
			time.Sleep(200 * time.Millisecond)
			stop()
			writers.Wait()
			s.Heal()
			must(s.t, s.Serve(s.ctx))
			time.Sleep(timeout) // the old leader learns of the new one
		}
	}
}

// writeOn sends pipelines until ctx ends. A write that is lost, repeated or out of order changes one of the replies.
func (s *story) writeOn(ctx context.Context, v *visitor, name string) {
	defer v.hangUp()
	own, service, route := create("/data/"+name), create("/services/"+name), create("/routes/"+name)
	own.Data, route.Data = []byte("A"), []byte(name)
	remove := func(op sdk.Op) sdk.Op { return sdk.Op{Kind: sdk.OpDelete, Path: op.Path} }
	v.call(s.ctx, own)
	next := set(own.Path, "A")
	ops := []sdk.Op{next, next, set(own.Path, "refused"), next, service, route, remove(service), remove(route), remove(service)}
	want := map[int]sdk.Code{2: sdk.CodeBadArguments, 6: sdk.CodeBadArguments}
	for version := int32(0); ctx.Err() == nil; version += 3 {
		ops[0].Version, ops[1].Version, ops[3].Version = version, version+1, version+2
		limited, cancel := context.WithTimeout(s.ctx, v.timeout)
		replies := exchange(limited, v.conn, ops)
		cancel()
		s.lives.touch(v.life)
		if len(replies) < len(ops) {
			s.t.Errorf("a client has noticed the election: %s has %d of %d replies", name, len(replies), len(ops))
			return
		}
		for i, reply := range replies {
			if reply.Code != want[i] {
				s.t.Errorf("a client has noticed the election: %v of %s gives %v, want %v", ops[i].Kind, ops[i].Path, reply.Code, want[i])
				return
			}
		}
	}
}

// breakRoutes breaks the connections of a leader that stays, and again while the followers find out what they have lost.
func (s *story) breakRoutes(leader int) {
	s.separate(s.Break, leader)
	time.Sleep(s.between(30*time.Millisecond, 150*time.Millisecond))
	s.separate(s.Break, leader)
}

// leaveInTime cuts off a follower. Its clients move only when it closes their connections, and need a moment for that.
func (s *story) leaveInTime() {
	leader := s.leaderOr(0)
	follower := s.others(leader)[0]
	var clients sync.WaitGroup
	defer clients.Wait()
	for _, lasts := range []time.Duration{3 * timeout, timeout} {
		v := s.arrive(follower, lasts)
		clients.Go(func() {
			defer v.hangUp()
			ctx, cancel := context.WithTimeout(s.ctx, lasts)
			defer cancel()
			_, err := v.conn.Next(ctx, make([]sdk.Message, 1))
			time.Sleep(lasts / 3)
			moved := v.connect(s.ctx, leader)
			if !errors.Is(err, sdk.ErrSessionClosed) || !moved {
				s.t.Errorf("a client is sent away too late to keep its session of %v: %v", lasts, err)
			}
		})
	}
	s.separate(s.Cut, follower)
	s.separate(s.Break, follower)
}

// abandonRequests sends a write and a resumption to a follower that has not noticed yet that it is cut off. The follower
// refuses the resumption in time. When it is back, it does not propose the write again, because its client has left.
func (s *story) abandonRequests() {
	leader := s.leaderOr(0)
	follower := s.others(leader)[0]
	writer, mover := s.arrive(follower, 3*timeout), s.arrive(leader, timeout)
	mover.hangUp()
	s.separate(s.Cut, follower)
	must(s.t, writer.conn.Submit(s.ctx, 1, new(create("/abandoned"))))
	time.AfterFunc(50*time.Millisecond, func() { s.separate(s.Break, follower) })
	began := time.Now()
	_, err := s.Node(follower).Open(s.ctx, sdk.Login{SessionID: mover.info.ID, Password: mover.info.Password[:], Timeout: timeout})
	if !errors.Is(err, sdk.ErrNotServing) || time.Since(began) > timeout/3 {
		s.t.Errorf("a client is sent away too late: its resumption gives %v after %v", err, time.Since(began))
	}
	writer.hangUp()
	s.Heal()
	must(s.t, s.Serve(s.ctx))
	replies := s.once(s.ctx, follower, create("/abandoned"))
	if replies == nil || replies[0].Code != sdk.OK {
		s.t.Errorf("the write of a client that has left came back: %v", replies)
	}
}
