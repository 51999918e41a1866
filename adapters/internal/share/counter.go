package share

import "sync"

// Counter divides an amount among users by [Limit]. Many goroutines may use it at once.
type Counter struct {
	total int
	what  string
	fits  func(amount int) bool // called under mu

	mu   sync.Mutex // guards the fields below
	free int
	held map[string]int // by user
}

// NewCounter returns a counter of a total amount. What names that in a [LimitError]. A user may exceed its limit by
// an amount that fits, so the caller needs a way to take that back when others come.
func NewCounter(total int, what string, fits func(amount int) bool) *Counter {
	return &Counter{total: total, what: what, fits: fits, free: total, held: map[string]int{}}
}

// Add gives a user an amount, or returns a [LimitError]. A negative amount gives back, and never fails.
func (c *Counter) Add(user string, amount int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.held[user]
	limit := Limit(held, c.free)
	if amount > 0 && held+amount > limit && !c.fits(amount) {
		return &LimitError{Owner: Owner{User: user}, What: c.what, Held: held, Limit: limit, Total: c.total}
	}
	c.held[user], c.free = held+amount, c.free-amount
	if held+amount == 0 {
		delete(c.held, user)
	}
	return nil
}

// Report returns what each user has.
func (c *Counter) Report() Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	report := Report{}
	for user, held := range c.held {
		report.Add(Owner{User: user}, held, Limit(held, c.free))
	}
	return report
}
