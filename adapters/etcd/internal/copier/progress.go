package copier

import (
	"fmt"
	"sync"
	"time"
)

// progressEvery is the time between two lines about a long step.
const progressEvery = 5 * time.Second

// progress tells the operator what the copy does.
type progress struct {
	mu     sync.Mutex // guards the fields below
	report func(string)
	last   time.Time // of the last line
}

func newProgress(report func(string)) *progress {
	if report == nil {
		report = func(string) {}
	}
	return &progress{report: report, last: time.Now()}
}

// say reports a step.
func (p *progress) say(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = time.Now()
	p.report(line)
}

func (p *progress) sayAll(lines []string) {
	for _, line := range lines {
		p.say(line)
	}
}

// count reports how far a step is, unless there was a line lately. The format takes both numbers.
func (p *progress) count(format string, done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.last) >= progressEvery {
		p.last = time.Now()
		p.report(fmt.Sprintf(format, done, total))
	}
}
