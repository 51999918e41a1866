package subscriptions

import (
	"cmp"
	"fmt"
	"sync"
)

// A request counts once, and once more for each KiB of its body.
const (
	maxOfUser = 8 << 10  // open requests
	maxOfAll  = 24 << 10 // at a member
)

// Limits divides the open requests of a member among the users. The zero value is ready, and many goroutines may use it.
type Limits struct {
	mu     sync.Mutex // guards the fields below
	all    int
	byUser map[string]int
}

// enter counts a request with a body of some bytes until leave is called, or returns an error at a limit.
func (l *Limits) enter(user string, bytes int) (leave func(), err error) {
	weight := 1 + bytes>>10
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byUser[user]+weight > maxOfUser || l.all+weight > maxOfAll {
		return nil, fmt.Errorf("%s has %d open requests for changes at this member, and all users have %d; the limits are %d and %d",
			cmp.Or(user, "the anonymous user"), l.byUser[user], l.all, maxOfUser, maxOfAll)
	}
	if l.byUser == nil {
		l.byUser = map[string]int{}
	}
	l.byUser[user] += weight
	l.all += weight
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.all -= weight
		l.byUser[user] -= weight
		if l.byUser[user] == 0 {
			delete(l.byUser, user)
		}
	}, nil
}
