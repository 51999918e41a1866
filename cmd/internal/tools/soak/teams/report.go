package teams

import (
	"fmt"
	"maps"
	"sync"
	"time"
)

// Check names a check in the summary.
type Check string

// The checks.
const (
	Writes   Check = "team writes"
	Privacy  Check = "privacy"
	Watchers Check = "watchers"
	Streams  Check = "team streams"
	Places   Check = "places"
	Rules    Check = "rules"
	Sums     Check = "sums"
	Logins   Check = "logins"
	Digests  Check = "digests"
	Memory   Check = "memory"
	Panics   Check = "panics"
	Restores Check = "restores"

	RemovedSpace  Check = "removed space"
	RemovedAuthor Check = "rule's author"

	CrowdSessions    Check = "sessions"
	CrowdConnections Check = "connections"
	CrowdWrites      Check = "crowd writes"
)

// Result says how often a check was made, and how often it has failed.
type Result struct {
	Made, Failed int64
	Examples     []string `json:",omitempty"` // the first failures
}

const maxExamples = 5

// Report collects the results of checks. Any goroutine may use it.
type Report struct {
	mu      sync.Mutex // guards results
	results map[Check]Result
}

// Note counts a check. The text describes its failure.
func (r *Report) Note(check Check, passed bool, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.results == nil {
		r.results = make(map[Check]Result)
	}
	result := r.results[check]
	result.Made++
	if !passed {
		result.Failed++
	}
	if !passed && len(result.Examples) < maxExamples {
		result.Examples = append(result.Examples, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
	}
	r.results[check] = result
}

// Results returns the results so far.
func (r *Report) Results() map[Check]Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.results)
}

// Failed reports whether a check has failed.
func (r *Report) Failed() bool {
	for _, result := range r.Results() {
		if result.Failed > 0 {
			return true
		}
	}
	return false
}
