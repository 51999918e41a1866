package core

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"
)

const (
	changeRate  = 10  // changes of the accounts a second that one user may make at a member, unless it is an administrator
	changeBurst = 100 // and at once after a pause

	changeWait = 10 * time.Second // for its turn at most
)

// changePace slows down a user who changes roles or tokens in a loop. Each change makes every member look through its
// accounts or its connections, while other teams' writes wait.
type changePace struct {
	mu   sync.Mutex           // guards next
	next map[string]time.Time // by account: when its next change is due, if that is not long past
}

var errTooManyChanges = errors.New("try again later")

// wait returns when an account may make a change. It fails at once if that is far away, or with the error of ctx.
func (p *changePace) wait(ctx context.Context, account string) error {
	const interval = time.Second / changeRate
	now := time.Now()
	rested := now.Add(-changeBurst * interval)
	p.mu.Lock()
	maps.DeleteFunc(p.next, func(_ string, due time.Time) bool { return due.Before(rested) })
	due, known := p.next[account]
	if !known {
		due = rested
	}
	if due.Sub(now) > changeWait {
		p.mu.Unlock()
		return errTooManyChanges
	}
	if p.next == nil {
		p.next = make(map[string]time.Time)
	}
	p.next[account] = due.Add(interval)
	p.mu.Unlock()
	select {
	case <-time.After(due.Add(interval).Sub(now)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
