package nats

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// snapshotHint tells the reader how to learn what the missing changes have done.
const snapshotHint = "a snapshot has the current nodes: see 'grove manual nats'"

// consumerWithGaps returns a consumer for the subject and the gaps, and reports the messages that the stream has dropped.
// It uses at most half of the timeout, because NATS does not answer a request that the user may not send.
func (t *tail) consumerWithGaps(ctx context.Context, js jetstream.JetStream, name, subject string) (jetstream.Consumer, error) {
	ctx, cancel := context.WithTimeout(ctx, min(t.conn.Timeout/2, consumerTimeout))
	defer cancel()
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	t.reportDropped(ctx, stream)
	filters := []string{subject}
	if t.gapSubject = unmatchedGap(stream.CachedInfo().Config.Subjects, subject); t.gapSubject != "" {
		filters = append(filters, t.gapSubject)
	}
	return js.OrderedConsumer(ctx, name, jetstream.OrderedConsumerConfig{FilterSubjects: filters})
}

// unmatchedGap returns the subject of the gaps in a stream with these subjects, or "" if the filter matches it.
func unmatchedGap(streamSubjects []string, filter string) string {
	for _, subject := range streamSubjects {
		prefix, ok := strings.CutSuffix(subject, ".>")
		if ok && strings.HasPrefix(filter, prefix+".") {
			if rest := filter[len(prefix)+1:]; rest != ">" && rest != "*" && rest != "gap" {
				return prefix + ".gap"
			}
		}
	}
	return ""
}

// reportGap prints a warning and returns true if a message is a gap that the user's filter does not select.
func (t *tail) reportGap(subject string, header nats.Header) bool {
	if subject != t.gapSubject {
		return false
	}
	t.printGap(header)
	return true
}

// printGap prints the warning for the message of a gap.
func (t *tail) printGap(header nats.Header) {
	_, _ = fmt.Fprintf(t.out.Stderr, "gap: the changes after zxid %s through %s are missing; %s\n",
		header.Get("Grove-Gap-From"), header.Get("Grove-Gap-To"), snapshotHint)
}

// reportDropped prints a warning if the stream may have dropped changes that --from asks for.
func (t *tail) reportDropped(ctx context.Context, stream jetstream.Stream) {
	first := stream.CachedInfo().State.FirstSeq
	if first <= 1 {
		return
	}
	if oldest, err := stream.GetMsg(ctx, first); err == nil { // it may have been dropped too by now
		zxid, err := strconv.ParseInt(oldest.Header.Get("Grove-Zxid"), 10, 64)
		if err == nil && (zxid < t.from || zxid == t.from && oldest.Header.Get("Grove-Idx") == "0") {
			return
		}
	}
	_, _ = fmt.Fprintf(t.out.Stderr, "gap: the stream has dropped its first %d messages; %s\n", first-1, snapshotHint)
}
