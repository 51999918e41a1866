package takeover

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// receiptPrefix begins each acknowledgement that this package has made.
const receiptPrefix = "jetstream:"

// receipt is the acknowledgement of a page from a consumer. A client can forge one, so it holds no subject.
type receipt struct {
	Created  int64   `json:"c,omitempty"` // of the consumer, in nanoseconds; 0 before the first page
	Tried    int64   `json:"t,omitempty"` // the last attempt to move, in milliseconds
	Seen     int64   `json:"o,omitempty"` // when an old process has last waited for a message, likewise
	Messages []entry `json:"m,omitempty"`
	Delivery uint64  `json:"d,omitempty"` // the consumer's count of deliveries when the process got those messages
	Mark     string  `json:"g,omitempty"` // of the gap in the consumer's metadata, if the page is that gap
	GapsTo   uint64  `json:"s,omitempty"` // the page stands for the gaps in the stream up to this sequence number
}

// entry names a message of a page.
type entry struct {
	Sequence uint64 `json:"s"`
	Zxid     int64  `json:"z,omitempty"` // 0 unless the page has its change
	Index    int    `json:"i,omitempty"`
}

// String returns the receipt as an acknowledgement.
func (r receipt) String() string {
	text, _ := json.Marshal(r) // cannot fail
	return receiptPrefix + base64.RawURLEncoding.EncodeToString(text)
}

// IsReceipt reports whether the page with an acknowledgement comes from a consumer. Private then marks a change whose data
// the stream has withheld.
func IsReceipt(ack string) bool { return strings.HasPrefix(ack, receiptPrefix) }

// parseReceipt decodes an acknowledgement, and reports whether it is a receipt.
func parseReceipt(ack string) (r receipt, ours bool, err error) {
	encoded, ours := strings.CutPrefix(ack, receiptPrefix)
	if !ours {
		return r, false, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || json.Unmarshal(text, &r) != nil || len(r.Messages) > maxPage {
		return r, true, fmt.Errorf("ack: it is not from a reply: %w", sdk.CodeBadArguments)
	}
	return r, true, nil
}

// split returns the messages before a change, and the others. Without that change in the page, none counts as handled.
func (r receipt) split(at sdk.Position) (handled, rest []entry) {
	for i, e := range r.Messages {
		if e.Zxid != 0 && (sdk.Position{Zxid: e.Zxid, Index: e.Index}) == at {
			return r.Messages[:i], r.Messages[i:]
		}
	}
	return nil, r.Messages
}
