package zookeeper

import (
	"sync"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/cookie"
	"github.com/grove-coordination/grove/sdk"
)

// openMultis has the number of operations of each multi of ClickHouse that has no reply yet. ClickHouse reports a logical
// error if a multi fails and none of its operations does. So the outlet blames the first one, and needs a result for each.
//
// The session's limit for unanswered requests limits the list.
type openMultis struct {
	mu    sync.Mutex // guards parts; the reader appends, and the outlet takes
	parts []int      // the oldest first
}

// add notes a multi before the reader submits it. op is an error if the frontend has refused the body.
func (o *openMultis) add(op *sdk.Op, body []byte) {
	parts := len(op.Ops)
	if op.Kind != sdk.OpMulti {
		parts = countParts(body)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.parts = append(o.parts, parts)
}

// take removes the oldest multi, and returns the number of its operations. It reports false if no multi is open.
func (o *openMultis) take() (parts int, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.parts) == 0 {
		return 0, false
	}
	parts, o.parts = o.parts[0], o.parts[1:]
	return parts, true
}

// blameFirst changes the reply to a multi if that has failed as a whole. It returns the number of skipped operations, whose
// results the outlet adds.
func blameFirst(m *sdk.Message, parts int) (skipped int) {
	if parts == 0 || !needsBlame(m.Code) {
		return 0
	}
	m.Kind, m.Code, m.Result = sdk.OpMulti, sdk.OK, sdk.Result{Multi: []sdk.OpResult{{Kind: sdk.OpError, Code: m.Code}}}
	return parts - 1
}

// needsBlame reports whether ClickHouse looks for the failed operation when a multi gets a code. It takes the other
// codes for trouble with the connection.
func needsBlame(code sdk.Code) bool {
	switch code {
	case sdk.OK, sdk.CodeConnectionLoss, sdk.CodeMarshallingError, sdk.CodeOperationTimeout, sdk.CodeSessionExpired, sdk.CodeNotReadOnly:
		return false
	}
	return true
}

// isForKeeper reports whether a reply belongs to one of the openMultis, or to a keeperQuestion.
func isForKeeper(m *sdk.Message) bool {
	return m.Cookie&cookie.Keeper != 0 && m.Cookie != cookie.Drained
}

// mayExpand reports whether the outlet may add results to one of the messages, which encodedSize does not count.
func mayExpand(messages []sdk.Message) bool {
	for i := range messages {
		if isForKeeper(&messages[i]) && needsBlame(messages[i].Code) {
			return true
		}
	}
	return false
}
