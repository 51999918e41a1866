package takeover

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	maxPage       = 100       // messages, which keeps a receipt short
	pageBytes     = 512 << 10 // see sdk.SubscriptionRequest.MaxBytes
	changeBytes   = 200       // likewise
	pollInterval  = 100 * time.Millisecond
	disorderPause = time.Second // after a pull has overtaken the messages of another process
	probeTimeout  = 500 * time.Millisecond
)

var errNoAcks = errors.New("NATS confirms no acknowledgement: at an external server, allow Grove's user to publish to $JS.ACK.>")

// call answers one request whose subscription does not exist.
type call struct {
	*Takeover
	by       sdk.Subscriber
	request  sdk.SubscriptionRequest
	last     receipt   // what the request has yet to acknowledge
	deadline time.Time // the end of its wait

	consumer consumer
	filters  []string
	info     *jetstream.ConsumerInfo // the last known state
}

// answer serves the request from the consumer. It returns errNoConsumer if the Grove server must answer instead.
func (c *call) answer(ctx context.Context) (page sdk.SubscriptionPage, err error) {
	if err := c.open(ctx); err != nil {
		return page, err
	}
	overtaken := c.isOvertaken()
	if c.request.Unfinished != nil {
		page = sdk.SubscriptionPage{Ack: c.request.Ack, Outdated: overtaken}
		if !c.request.Working && !overtaken {
			page.Ack = receipt{}.String()
		}
		return page, c.settlePart(ctx, overtaken)
	}
	if overtaken {
		return outdatedPage(c.request, c.emptyReceipt()), nil
	}
	acknowledges := len(c.last.Messages) > 0
	if err := c.settle(ctx); err != nil {
		return page, err
	}
	for {
		page, pause, err := c.step(ctx, acknowledges)
		if err != nil || page.Ack != "" {
			return page, err
		}
		sleep.For(ctx, min(pause, time.Until(c.deadline)))
		if c.request.Max == 0 || !time.Now().Before(c.deadline) {
			return c.emptyPage(), nil
		}
		if err := c.refresh(ctx); err != nil {
			return page, err
		}
	}
}

// open finds the consumer.
func (c *call) open(ctx context.Context) error {
	source, err := c.config.Locate(ctx, c.request.Name)
	if err != nil {
		return err
	}
	c.consumer = consumer{source, c.config.Stream, c.request.Name}
	c.filters = filtersOf(c.config.Prefix, c.request.Paths)
	err = c.refresh(ctx)
	if errors.Is(err, errNoConsumer) && !errors.Is(err, errUnsuitable) && source.Expects != nil {
		expected, problem := source.Expects(ctx, c.request.Name)
		if expected {
			return ErrStarting
		}
		return cmp.Or(withoutCode(problem), err)
	}
	if err != nil || c.last.Created == c.info.Created.UnixNano() {
		return err
	}
	c.last = receipt{} // after a restore, its numbers are those of another stream
	if source.Owns == nil {
		return nil
	}
	owns, err := source.Owns(ctx, c.info)
	if err == nil && !owns {
		return errNoConsumer
	}
	return withoutCode(err)
}

// withoutCode keeps a client from taking the failure of the frontend's own session for that of its login.
func withoutCode(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(err.Error())
}

func (c *call) refresh(ctx context.Context) error {
	info, err := c.consumer.info(ctx)
	if err == nil {
		c.info = info
	}
	return err
}

// isOvertaken reports whether another process has acknowledged the messages of the last page, outside a pool. A repeated
// request finds them acknowledged too, but no later delivery.
func (c *call) isOvertaken() bool {
	given, floor := c.last.Messages, c.info.AckFloor
	return !c.request.Pool && len(given) > 0 && floor.Stream >= given[len(given)-1].Sequence && floor.Consumer > c.last.Delivery
}

// answerPending answers those of some messages that may still be pending. JetStream would not confirm the answer to others.
func (c *call) answerPending(ctx context.Context, word string, messages []entry) error {
	messages = slices.DeleteFunc(slices.Clone(messages), func(e entry) bool {
		return e.Sequence <= c.info.AckFloor.Stream || e.Sequence > c.info.Delivered.Stream
	})
	return c.consumer.answer(ctx, word, c.last.Delivery, messages)
}

// settlePart acknowledges the messages before Unfinished, and keeps the others or gives them back.
func (c *call) settlePart(ctx context.Context, overtaken bool) error {
	if overtaken {
		return nil
	}
	handled, rest := c.last.split(*c.request.Unfinished)
	word := giveBack
	if c.request.Working {
		word = keep
	}
	return cmp.Or(c.answerPending(ctx, acknowledge, handled), c.answerPending(ctx, word, rest))
}

// settle acknowledges the last page.
func (c *call) settle(ctx context.Context) (err error) {
	switch mark := c.last.Mark; {
	case len(c.last.Messages) > 0:
		err = c.answerPending(ctx, acknowledge, c.last.Messages)
	case mark != "" && mark == c.info.Config.Metadata[gapKey] && c.hasFilters():
		err = c.consumer.update(ctx, c.info.Config, c.filters, "")
	default:
		return nil
	}
	if err != nil {
		return err
	}
	c.last.Messages = nil
	return c.refresh(ctx)
}

func (c *call) hasFilters() bool {
	return slices.Equal(slices.Sorted(slices.Values(c.info.Config.FilterSubjects)), c.filters)
}

// emptyReceipt returns a receipt that acknowledges nothing.
func (c *call) emptyReceipt() receipt {
	return receipt{Created: c.info.Created.UnixNano(), Tried: c.last.Tried, Seen: c.last.Seen, GapsTo: c.last.GapsTo}
}

func (c *call) emptyPage() sdk.SubscriptionPage {
	return sdk.SubscriptionPage{Ack: c.emptyReceipt().String()}
}

// step returns a page, or how long to wait for the next step.
func (c *call) step(ctx context.Context, acknowledges bool) (page sdk.SubscriptionPage, pause time.Duration, err error) {
	if c.info.NumWaiting > 0 && c.info.NumPending == 0 && c.info.NumAckPending == 0 { // this package sends no pull then
		c.last.Seen = time.Now().UnixMilli()
	}
	mark, err := c.owedGap(ctx)
	switch {
	case err != nil, mark != "" && c.request.Max == 0:
		return page, 0, err
	case mark != "":
		next := c.emptyReceipt()
		next.Mark = mark
		return sdk.SubscriptionPage{Ack: next.String(), Gap: true}, 0, nil
	case !c.isMoveDue():
	case acknowledges: // see passOn
		return c.emptyPage(), 0, nil
	default:
		page, err = c.move(ctx, nil)
		if err != nil || page.Ack != "" {
			return page, 0, err
		}
	}
	if c.request.Max == 0 {
		return page, 0, nil
	}
	if c.info.NumPending == 0 && c.info.NumAckPending == 0 { // a pull that waits would look like an old process
		return page, pollInterval, nil
	}
	return c.deliver(ctx, acknowledges)
}

// owedGap returns the mark of the gap in the consumer's metadata, or "". Other paths than the consumer's cause a gap.
func (c *call) owedGap(ctx context.Context) (mark string, err error) {
	if c.hasFilters() {
		return c.info.Config.Metadata[gapKey], nil
	}
	if c.last.Created == c.info.Created.UnixNano() {
		return "", fmt.Errorf("another process has changed the paths of %s: run one version, or use two names: %w", c.request.Name, sdk.CodeBadArguments)
	}
	mark = rand.Text()
	return mark, c.consumer.update(ctx, c.info.Config, c.filters, mark)
}

// deliver pulls messages, and returns the first of them as a page.
func (c *call) deliver(ctx context.Context, acknowledges bool) (page sdk.SubscriptionPage, pause time.Duration, err error) {
	mayAck := c.mayAcknowledge(ctx)
	if !mayAck && (c.info.NumWaiting > 0 || c.info.NumAckPending == 0) {
		return page, 0, errNoAcks
	}
	if last := c.info.Delivered.Last; !mayAck && last != nil && c.info.TimeStamp.Sub(*last) < c.info.Config.AckWait+pullTime {
		return page, pollInterval, nil // an early pull would take further messages, and could not give them back
	}
	wasPending := c.info.NumAckPending > 0
	messages, err := c.pull(ctx, !c.request.Pool || !mayAck)
	if err != nil || len(messages) == 0 {
		return page, pollInterval, err
	}
	if err := c.refresh(ctx); err != nil {
		return page, 0, err
	}
	hasAll := c.info.NumAckPending == len(messages)
	if !c.hasFilters() || !hasAll && (!c.request.Pool || !mayAck) {
		return page, disorderPause, c.giveBack(ctx, messages)
	}
	// No other process has a message now. In a pool, the subscription would repeat the acknowledged messages in between.
	if wasPending && hasAll && !acknowledges && (!c.request.Pool || !mayAck) {
		page, err = c.move(ctx, messages)
		if err != nil || page.Ack != "" {
			return page, 0, cmp.Or(err, c.giveBack(ctx, messages))
		}
	}
	if !mayAck {
		return page, 0, errNoAcks
	}
	page, used := c.pageOf(messages)
	return page, 0, c.giveBack(ctx, messages[used:])
}

// mayAcknowledge reports whether NATS takes acknowledgements. The permissions for a publisher of release 0.10.0 lack that.
func (c *call) mayAcknowledge(ctx context.Context) bool {
	if !c.mayAck.Load() {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		if c.consumer.answer(ctx, keep, 1, []entry{{Sequence: math.MaxInt64}}) == nil {
			c.mayAck.Store(true)
		}
	}
	return c.mayAck.Load()
}

// pull returns the next messages. With allPending it asks for all that have been delivered before, if there are any, because
// JetStream repeats them in any order.
func (c *call) pull(ctx context.Context, allPending bool) (all []stored, err error) {
	limit := cmp.Or(c.info.Config.MaxRequestBatch, math.MaxInt)
	if !allPending || c.info.NumAckPending == 0 {
		unfinished := int(min(c.info.NumPending, maxPage)) + c.info.NumAckPending
		if c.info.Config.MaxAckPending > 0 {
			limit = min(limit, c.info.Config.MaxAckPending)
		}
		return c.consumer.pull(ctx, min(c.request.Max, maxPage, unfinished, limit))
	}
	for len(all) < c.info.NumAckPending {
		more, err := c.consumer.pull(ctx, min(c.info.NumAckPending-len(all), limit))
		if err != nil {
			return nil, err
		}
		if len(more) == 0 {
			break
		}
		all = append(all, more...)
	}
	return sorted(all), nil
}

// giveBack lets JetStream deliver some messages again. Without the permission for that, it does so after its timeout.
func (c *call) giveBack(ctx context.Context, messages []stored) error {
	if !c.mayAck.Load() {
		return nil
	}
	var entries []entry
	for i := range messages {
		entries = append(entries, entry{Sequence: messages[i].sequence})
	}
	return c.consumer.answer(ctx, giveBack, c.info.Delivered.Consumer, entries)
}

// pageOf returns the page for the first of some messages, and their number. A page has either gaps or changes.
func (c *call) pageOf(messages []stored) (page sdk.SubscriptionPage, used int) {
	next := c.emptyReceipt()
	for i := range messages {
		next.Delivery = max(next.Delivery, messages[i].delivery, c.info.Delivered.Consumer)
	}
	room := cmp.Or(c.request.MaxBytes, pageBytes)
	for i := range min(len(messages), maxPage) {
		change, gap := messages[i].read(c.request)
		e := entry{Sequence: messages[i].sequence}
		if change.Kind != 0 {
			room -= len(change.Path) + len(change.Data) + changeBytes
			if change.Note != nil {
				room -= len(change.Note.Message)
			}
			if page.Gap || len(page.Changes) >= c.request.Max || len(page.Changes) > 0 && room < 0 {
				break
			}
			page.Changes = append(page.Changes, change)
			e.Zxid, e.Index = change.At.Zxid, change.At.Index
		} else if gap && len(page.Changes) > 0 {
			break
		}
		page.Gap = page.Gap || gap
		next.Messages = append(next.Messages, e)
	}
	page.Ack = next.String()
	return page, len(next.Messages)
}
