package http

import (
	"container/list"
	"context"
	"crypto/sha256"
	"net/http"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// The console gives each write a random ID. If the answer is lost, the console asks for it by that ID. A browser also
// repeats a request whose connection breaks, and the repeat then gets the answer of the first request.
const (
	requestIDHeader = "Grove-Request"
	receiptHeader   = "Grove-Receipt" // marks an answer from a receipt, unlike an error of the question itself
	receiptAddress  = "/console/answer"
)

const (
	receiptLife      = 10 * time.Minute
	mostReceiptBytes = 1 << 20  // of all receipts at a port
	mostReceiptBody  = 64 << 10 // a longer answer keeps only its success
	receiptCost      = 512      // bytes of a receipt without its answer
)

var errNoReceipt = &failure{http.StatusNotFound, "NoReceipt", "this member does not know how the request has ended"}

// receiptKey is a hash of the ID and the login of a request. So only the sender finds a receipt, also if the write has ended
// that login.
type receiptKey [sha256.Size]byte

// receipt holds the answer to one write.
type receipt struct {
	key   receiptKey
	began time.Time
	size  int // that receipts.size includes; 0 after the receipt was dropped

	done  chan struct{} // closed when the request has ended
	reply *reply        // read it when done is closed; nil if the answer is not kept
}

// receipts keeps the answers to the console's last writes at this port. Many goroutines may use it at once.
type receipts struct {
	mu    sync.Mutex // guards the fields below, and the size of each receipt
	byKey map[receiptKey]*receipt
	order list.List // of *receipt, the oldest first
	size  int
}

// needsReceipt reports whether a request is a write with an ID. A new token gets no receipt, because the server keeps only
// the hash of a token.
func needsReceipt(r *http.Request) bool {
	createsToken := r.Method == http.MethodPost && r.URL.Path == "/v1/tokens"
	return r.Header.Get(requestIDHeader) != "" && r.Method != http.MethodGet && !createsToken
}

func receiptKeyOf(r *http.Request) receiptKey {
	hash := sha256.New()
	hash.Write([]byte(r.Header.Get(requestIDHeader) + "\n" + r.Header.Get("Authorization") + "\n"))
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		hash.Write(r.TLS.PeerCertificates[0].Raw)
	}
	return receiptKey(hash.Sum(nil))
}

// outlastConnection returns a request that continues when its connection breaks, so that the receipt gets the outcome.
func outlastConnection(r *http.Request) (*http.Request, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), answerTimeout+writeTimeout)
	return r.WithContext(ctx), cancel
}

// find returns the receipt for the ID of a request, or nil.
func (s *receipts) find(r *http.Request) *receipt {
	key := receiptKeyOf(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trim()
	return s.byKey[key]
}

// begin returns the receipt of a request, and reports whether it is new. The caller must end a new receipt.
func (s *receipts) begin(r *http.Request) (_ *receipt, isNew bool) {
	key := receiptKeyOf(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	if first := s.byKey[key]; first != nil {
		return first, false
	}
	if s.byKey == nil {
		s.byKey = make(map[receiptKey]*receipt)
	}
	added := &receipt{key: key, began: time.Now(), size: receiptCost, done: make(chan struct{})}
	s.byKey[key] = added
	s.order.PushBack(added)
	s.size += added.size
	s.trim()
	return added, true
}

// end stores the answer to a request, which may be nil. It does nothing for a receipt that is nil or has ended.
func (s *receipts) end(r *receipt, answer *reply) {
	if r == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-r.done:
		return
	default:
	}
	switch {
	case answer == nil:
	case len(answer.body) <= mostReceiptBody:
		r.reply = answer
	case answer.status < http.StatusMultipleChoices:
		r.reply = &reply{answer.status, raw{"application/json", []byte("{}\n")}}
	}
	close(r.done)
	if r.reply != nil && r.size > 0 {
		r.size += cap(r.reply.body)
		s.size += cap(r.reply.body)
		s.trim()
	}
}

// trim drops the oldest receipts until the others are within the limits. The caller holds mu.
func (s *receipts) trim() {
	for s.order.Len() > 0 {
		oldest := s.order.Front().Value.(*receipt)
		if s.size <= mostReceiptBytes && time.Since(oldest.began) < receiptLife {
			return
		}
		s.order.Remove(s.order.Front())
		delete(s.byKey, oldest.key)
		s.size -= oldest.size
		oldest.size = 0
	}
}

// await returns the answer in a receipt when its request has ended. Its errors say that the outcome of the write is unknown.
func (r *receipt) await(c *call) (*reply, error) {
	if r != nil && c.account.charge(c.ctx, sdk.ForWork, 0) == nil {
		select {
		case <-r.done:
			if r.reply != nil {
				c.w.Header().Set(receiptHeader, "1")
				return r.reply, nil
			}
		case <-c.ctx.Done():
		}
	}
	noteUnanswered(c.ctx)
	return nil, errNoReceipt
}
