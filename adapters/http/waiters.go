package http

import "sync"

// waiters are the requests that wait for the watches of one session.
type waiters struct {
	mu     sync.Mutex // guards the fields below
	byPath map[string]map[*func()]struct{}
	ended  bool
}

// add calls wake for each event of a path and when the session ends, until stop is called. wake must not block.
func (w *waiters) add(path string, wake func()) (stop func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ended {
		wake()
	}
	if w.byPath == nil {
		w.byPath = make(map[string]map[*func()]struct{})
	}
	if w.byPath[path] == nil {
		w.byPath[path] = make(map[*func()]struct{})
	}
	w.byPath[path][&wake] = struct{}{}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if delete(w.byPath[path], &wake); len(w.byPath[path]) == 0 {
			delete(w.byPath, path)
		}
	}
}

// wake wakes the requests that wait for a path.
func (w *waiters) wake(path string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for wake := range w.byPath[path] {
		(*wake)()
	}
}

// end wakes all requests, because the session and its watches are gone.
func (w *waiters) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	for _, all := range w.byPath {
		for wake := range all {
			(*wake)()
		}
	}
}
