package core

import (
	"context"
	"maps"
	"sync"
	"time"
)

const (
	changeRate  = 10  // changes of the accounts a second that one user may make at a member, unless it is an administrator
	changeBurst = 100 // and at once after a pause
)

// changePace slows down a user who changes roles or tokens in a loop. Each change makes every member look through its
// accounts or its connections, while other teams' writes wait.
type changePace struct {
	mu   sync.Mutex           // guards next
	next map[string]time.Time // by account: when its next change is due, if that is not long past
}

// wait returns when an account may make a change, or with the error of ctx.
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
