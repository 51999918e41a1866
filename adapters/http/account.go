package http

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

const (
	requestCost   = 32 << 10               // bytes that a request takes without its body and its reply
	headerKeyCost = 128                    // and for each name in its header
	farewellTime  = 250 * time.Millisecond // in which a client that is given up can read the reason
)

// account charges the memory of one request to the gate's budget, and interrupts the request when the gate gives it up. Many
// goroutines may use it at once.
type account struct {
	client sdk.Client
	ctx    context.Context // of the request; its cause says why it was given up
	cancel context.CancelCauseFunc

	charging sync.Mutex // guards the next three, also while a charge waits
	hold     sdk.Hold
	kept     int // bytes that the request keeps until it has its answer
	extra    int // bytes beside them in the last charge

	writing atomic.Bool // the request waits until the client has read

	mu   sync.Mutex               // guards conn
	conn *http.ResponseController // nil once the request has ended
}

// openAccount admits a request at the gate. The caller closes the account before its handler returns.
func openAccount(host sdk.Host, w http.ResponseWriter, r *http.Request) *account {
	a := &account{kept: requestCost + headerKeyCost*len(r.Header), conn: http.NewResponseController(w)}
	a.ctx, a.cancel = context.WithCancelCause(trackUnanswered(r.Context()))
	a.client = host.Admit(frontend, clientip.Of(r.RemoteAddr), a.giveUp)
	a.hold = a.client.Hold()
	return a
}

func (a *account) close() {
	a.client.Close()
	a.cancel(nil)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conn = nil
}

// charge states what the request needs now beside the memory that it keeps. It waits until the budget has room.
func (a *account) charge(ctx context.Context, use sdk.MemoryUse, extra int) error {
	a.charging.Lock()
	defer a.charging.Unlock()
	return a.set(ctx, use, a.kept, extra)
}

// keep adds memory that the request keeps from now on, and ends the last charge.
func (a *account) keep(ctx context.Context, use sdk.MemoryUse, bytes int) error {
	a.charging.Lock()
	defer a.charging.Unlock()
	return a.set(ctx, use, a.kept+bytes, 0)
}

// work is charge for one of many steps. It never lowers the charge.
func (a *account) work(ctx context.Context, extra int) error {
	a.charging.Lock()
	defer a.charging.Unlock()
	return a.set(ctx, sdk.ForWork, a.kept, max(a.extra, extra))
}

// reserveJSON waits until the request has the memory to encode a value. It refuses only a value whose JSON alone exceeds one
// client's limit.
func (a *account) reserveJSON(ctx context.Context, value any) error {
	size := jsonsize.Of(value)
	if size < eventChunk { // requestCost covers it
		return nil
	}
	a.charging.Lock()
	defer a.charging.Unlock()
	total := max(min(a.kept+jsonsize.Copies*size, budget.LimitOf(a.hold)), requestCost+size)
	return a.set(ctx, sdk.ForWork, a.kept, max(a.extra, total-a.kept))
}

// marshal works like json.Marshal after reserveJSON.
func (a *account) marshal(ctx context.Context, value any) ([]byte, error) {
	err := a.reserveJSON(ctx, value)
	if err != nil {
		return nil, err
	}
	return json.Marshal(value)
}

// Reserve implements budget.Reserver.
func (a *account) Reserve(ctx context.Context, bytes int) error { return a.work(ctx, bytes) }

// TryReserve implements budget.Reserver.
func (a *account) TryReserve(bytes int) bool {
	if !a.charging.TryLock() {
		return false
	}
	defer a.charging.Unlock()
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return a.set(ended, sdk.ForWork, a.kept, max(a.extra, bytes)) == nil
}

// MaxReply implements budget.Reserver. The hold has the limit, so Reserve reports it.
func (a *account) MaxReply() int { return math.MaxInt }

// standBack moves the charge to a new hold before the request waits for a place. The old hold may be the one that can
// exceed the budget, and the requests that have the places may need that right to finish.
func (a *account) standBack() {
	a.charging.Lock()
	defer a.charging.Unlock()
	old := a.hold
	a.hold = a.client.Hold()
	a.hold.Note(sdk.ForWork, a.kept+a.extra)
	old.Note(sdk.ForWork, 0)
}

// finish states that the request keeps nothing but a reply of so many bytes.
func (a *account) finish(ctx context.Context, reply int) error {
	a.charging.Lock()
	defer a.charging.Unlock()
	return a.set(ctx, sdk.ForReply, requestCost, reply)
}

func (a *account) set(ctx context.Context, use sdk.MemoryUse, kept, extra int) error {
	switch err := a.hold.Set(ctx, use, kept+extra); {
	case errors.Is(err, sdk.ErrOverwhelmed):
		return errBusy.saying("%v", err)
	case err != nil:
		return errBusy
	}
	a.kept, a.extra = kept, extra
	return nil
}

// giveUp ends the request. The error wraps sdk.ErrOverwhelmed. It does not wait.
func (a *account) giveUp(why error) {
	a.cancel(why)
	go a.allowWriting(farewellTime) // ends at once
	time.AfterFunc(2*farewellTime, func() {
		if conn, ok := a.ctx.Value(connectionKey{}).(net.Conn); ok && a.writing.Load() {
			_ = conn.Close() // HTTP/2 cannot end a stream while nobody reads its connection
		}
	})
}

// givenUp returns the failure for the client after giveUp, and nil before.
func (a *account) givenUp() *failure {
	if why := context.Cause(a.ctx); errors.Is(why, sdk.ErrOverwhelmed) {
		return errBusy.saying("%v", why)
	}
	return nil
}

// allowWriting sets the time in which the client must read. After giveUp the request gets only farewellTime, and reads
// no more.
func (a *account) allowWriting(limit time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.conn == nil {
		return
	}
	if a.givenUp() != nil {
		limit = farewellTime
		_ = a.conn.SetReadDeadline(time.Now())
	}
	_ = a.conn.SetWriteDeadline(time.Now().Add(limit)) // after an error the write fails too
}

// resultSize returns the bytes of the paths, names and data in a result, with those of the structs around them.
func resultSize(r *sdk.Result) int {
	size := len(r.Data) + 16*len(r.Children) + 64*len(r.ACL)
	for _, name := range r.Children {
		size += len(name)
	}
	for i := range r.ACL {
		size += len(r.ACL[i].ID)
	}
	for i := range r.Multi {
		size += 256 + len(r.Multi[i].Path) + len(r.Multi[i].Data)
	}
	return size
}
