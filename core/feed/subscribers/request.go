package subscribers

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
)

const (
	maxName      = 255      // characters
	maxPathBytes = 64 << 10 // of all paths of a subscription
	pageBytes    = 512 << 10
)

// receipt is the content of sdk.SubscriptionPage.Ack. A forged one can harm only the sender's own subscriptions.
type receipt struct {
	id     int64 // of the subscription
	holder uint64
	claim  int64        // 0 for a reply without changes
	end    sdk.Position // of the reply
}

const receiptFormat = "%x.%x.%x.%x.%x"

func (r receipt) String() string {
	return fmt.Sprintf(receiptFormat, r.id, r.holder, r.claim, r.end.Zxid, r.end.Index)
}

// parseReceipt reads an Ack. Without one, the process is new.
func parseReceipt(text string) (r receipt, err error) {
	if text == "" {
		return receipt{holder: rand.Uint64() | 1}, nil
	}
	_, err = fmt.Sscanf(text, receiptFormat, &r.id, &r.holder, &r.claim, &r.end.Zxid, &r.end.Index)
	if err != nil || r.holder == 0 || isNegative(&r.end) || r.String() != text {
		return r, invalid("ack: %.100q is not the ack of a reply", text)
	}
	return r, nil
}

// ackOf returns what a request acknowledges of the reply with a receipt, or nil.
func ackOf(request *sdk.SubscriptionRequest, last receipt) *subscriptions.Ack {
	if last.claim == 0 {
		return nil
	}
	ack := &subscriptions.Ack{ID: last.id, Number: last.claim, Before: last.end, Undelivered: request.Undelivered}
	if request.Unfinished != nil {
		ack.Before = *request.Unfinished
		ack.Working = request.Working
		ack.Unfinished = !request.Working
		ack.Batch = request.Batch
	}
	return ack
}

func isNegative(at *sdk.Position) bool { return at != nil && (at.Zxid < 0 || at.Index < 0) }

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", sdk.CodeBadArguments, fmt.Sprintf(format, args...))
}

// check returns an error unless a request is valid. It also returns the request's paths in the form of a selection.
func check(request *sdk.SubscriptionRequest) (paths []string, err error) {
	name := request.Name
	forbidden := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`.*>/\`, r) }
	switch {
	case name == "" || utf8.RuneCountInString(name) > maxName || !utf8.ValidString(name) || strings.ContainsFunc(name, forbidden):
		return nil, invalid(`the name %.300q must have 1 to %d characters, and no space or any of . * > / \`, name, maxName)
	case len(request.Paths) == 0:
		return nil, invalid("paths: name at least one subtree, such as /shop")
	case isNegative(request.Unfinished) || isNegative(request.Start):
		return nil, invalid("a position is negative")
	case request.Max < 0 || request.Max > sdk.MaxSubscriptionPage:
		return nil, invalid("max: %d is not from 0 to %d", request.Max, sdk.MaxSubscriptionPage)
	case request.Wait < 0 || request.Wait > sdk.MaxSubscriptionWait:
		return nil, invalid("the wait of %v is not from 0 to %v", request.Wait, sdk.MaxSubscriptionWait)
	}
	bytes, named := 0, map[string]bool{}
	for _, path := range request.Paths {
		bytes += len(path)
		if bytes > maxPathBytes {
			return nil, invalid("paths: they have more than %d bytes", maxPathBytes)
		}
		if err := sdk.ValidatePath(path); err != nil {
			return nil, invalid("paths: %v", err)
		}
		named[path] = true
	}
	for path := range named {
		above, _ := sdk.SplitPath(path)
		for above != "" && !named[above] {
			above, _ = sdk.SplitPath(above)
		}
		if above == "" {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths, nil
}
