package hold

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// pullOf returns what a pull request asks for. It returns no expiry for another request, or if the body is a plain number or
// malformed.
func pullOf(r *embedded.Request) (pull server.JSApiConsumerGetNextRequest) {
	if !r.IsPull() || json.Unmarshal(r.Data, &pull) != nil {
		return server.JSApiConsumerGetNextRequest{}
	}
	return pull
}

// expire ends a pull request whose time is over, as JetStream does, and reports whether it did.
func expire(r *embedded.Request, now time.Time) bool {
	pull := pullOf(r)
	if pull.Expires <= 0 || now.Sub(r.Arrived) < pull.Expires {
		return false
	}
	const status = "NATS/1.0 408 Request Timeout\r\n%s: %d\r\n%s: %d\r\n\r\n"
	_ = r.Answer(fmt.Appendf(nil, status, server.JSPullRequestPendingMsgs, pull.Batch, server.JSPullRequestPendingBytes, pull.MaxBytes), nil)
	r.Done()
	return true
}

// remainder returns the body of a request. In a pull request it reduces the expiry by the time that has passed.
func remainder(r *embedded.Request, now time.Time) []byte {
	pull := pullOf(r)
	if pull.Expires <= 0 || pull.Heartbeat*2 > pull.Expires { // JetStream refuses the latter
		return r.Data
	}
	pull.Expires = max(pull.Expires-now.Sub(r.Arrived), time.Millisecond)
	pull.Heartbeat = min(pull.Heartbeat, pull.Expires/2)
	data, _ := json.Marshal(pull)
	return data
}

// pass hands a request to JetStream, unless it is a pull request that has expired or that its client has given up.
func pass(r *embedded.Request, now time.Time) {
	switch {
	case r.IsPull() && !r.IsAwaited():
		r.Done()
	case !expire(r, now):
		r.Data = remainder(r, now)
		r.Pass()
	}
}
