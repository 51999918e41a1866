package hold

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// noWaitExpiry ends a pull request that asks not to wait and names no expiry.
const noWaitExpiry = 4 * time.Second

// pullOf returns what a pull request asks for. It returns no expiry for another request, or if the body is a plain number or
// malformed.
func pullOf(r *embedded.Request) (pull server.JSApiConsumerGetNextRequest) {
	if !r.IsPull() || json.Unmarshal(r.Data, &pull) != nil {
		return server.JSApiConsumerGetNextRequest{}
	}
	return pull
}

// asksOnce reports whether an empty stream would answer a pull request with "no messages".
func asksOnce(pull server.JSApiConsumerGetNextRequest) bool { return pull.NoWait && pull.Expires == 0 }

// expire ends a pull request whose time is over, as JetStream does, and reports whether it did.
func expire(r *embedded.Request) bool {
	pull := pullOf(r)
	if asksOnce(pull) {
		pull.Expires = noWaitExpiry
	}
	if pull.Expires <= 0 || time.Since(r.Arrived) < pull.Expires {
		return false
	}
	const status = "NATS/1.0 408 Request Timeout\r\n%s: %d\r\n%s: %d\r\n\r\n"
	_ = r.Answer(fmt.Appendf(nil, status, server.JSPullRequestPendingMsgs, pull.Batch, server.JSPullRequestPendingBytes, pull.MaxBytes), nil)
	r.Done()
	return true
}

// remainder returns the body of a request. In a pull request it reduces the expiry by the time that has passed.
func remainder(r *embedded.Request) []byte {
	pull := pullOf(r)
	if pull.Expires <= 0 || pull.Heartbeat*2 > pull.Expires { // JetStream refuses the latter
		return r.Data
	}
	pull.Expires = max(pull.Expires-time.Since(r.Arrived), time.Millisecond)
	pull.Heartbeat = min(pull.Heartbeat, pull.Expires/2)
	data, _ := json.Marshal(pull)
	return data
}

// pass hands a request to JetStream, unless it is a pull request that has expired or that its client has given up.
func pass(r *embedded.Request) {
	switch {
	case !r.IsPull():
		r.Pass()
	case !r.IsAwaited():
		r.Done()
	case !expire(r):
		r.Data = remainder(r)
		r.Pass()
	}
}
