package prefault

import "os"

// A supply prepares a quarter of what it has handed out, within these bounds in bytes. So a small user gets no goroutine,
// and little memory is left over at the end.
const (
	leastAhead = 256 << 10
	mostAhead  = 4 << 20
)

// Supply hands out slices of a few sizes. One goroutine may use it. It needs no closing: each of its goroutines prepares one
// batch and ends.
type Supply struct{ bySize map[int]*stock }

// stock has the slices of one size.
type stock struct {
	used  int // bytes that were handed out
	ready [][]byte
	next  chan [][]byte // of capacity one: gets the batch that is being prepared; nil before the first
}

// New returns a Supply that has prepared nothing yet.
func New() *Supply { return &Supply{bySize: make(map[int]*stock)} }

// Allocate returns the result of make([]byte, size).
func (s *Supply) Allocate(size int) []byte {
	k := s.bySize[size]
	if k == nil {
		k = new(stock)
		s.bySize[size] = k
	}
	if k.used += size; len(k.ready) == 0 && k.used/4 >= leastAhead {
		if k.next != nil {
			k.ready = <-k.next
		}
		k.next = make(chan [][]byte, 1)
		go prepare(k.next, size, min(k.used/4, mostAhead)/size+1)
	}
	if len(k.ready) == 0 {
		return make([]byte, size)
	}
	b := k.ready[0]
	k.ready = k.ready[1:]
	return b
}

func prepare(to chan<- [][]byte, size, count int) {
	batch := make([][]byte, count)
	for i := range batch {
		if batch[i] = make([]byte, size); !populate(batch[i]) {
			for at := 0; at < size; at += os.Getpagesize() {
				batch[i][at] = 0
			}
		}
	}
	to <- batch
}
