package publisher

import (
	"context"
	"fmt"
	"maps"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// A stored stream can have more subjects than the limit, and a start must not drop its messages. So the subjects that a
// publisher finds in a stream are exempt from the limit, unless the metadata shows that a publisher has counted them.

const (
	metadataSubjects = "grove.subjects" // the key for a subjectRecord in a stream's metadata

	// When the exempt messages are gone, the exemption shrinks by one subject for this number of dropped messages. So the
	// stream returns to its limit gradually.
	dropsPerExemptSubject = 2

	// The record's ceiling is lowered when it exceeds the subjects by this number of margins. A regular drop frees less.
	maxMargins = 6
)

// exemption describes what a stream held when the limit of subjects began to apply.
type exemption struct {
	last     uint64 // the sequence number of the last message
	subjects uint64
}

// subjectRecord passes an exemption on to the next publisher.
type subjectRecord struct {
	exemption
	ceiling uint64 // more subjects show that a publisher has added some without counting them
}

// subjectRecordOf returns the zero value for a stream without a record.
func subjectRecordOf(config jetstream.StreamConfig) (r subjectRecord) {
	_, _ = fmt.Sscan(config.Metadata[metadataSubjects], &r.last, &r.subjects, &r.ceiling) // an error leaves the ceiling 0
	return r
}

func (r subjectRecord) storeIn(config jetstream.StreamConfig) jetstream.StreamConfig {
	config.Metadata = maps.Collect(maps.All(config.Metadata))
	config.Metadata[metadataSubjects] = fmt.Sprint(r.last, r.subjects, r.ceiling)
	return config
}

// WithoutExemption returns the configuration for a stream that was filled within a limit of bytes for its subjects.
func WithoutExemption(config jetstream.StreamConfig, subjects uint64, limit int64) jetstream.StreamConfig {
	if limit <= 0 || int64(subjects)*SubjectCost(0) < limit/countsPerLimit {
		return config
	}
	return subjectRecord{ceiling: subjects}.storeIn(config)
}

// exemptionOf returns the exemption of a stream at the start of an attempt.
func exemptionOf(info *jetstream.StreamInfo) exemption {
	if r := subjectRecordOf(info.Config); info.State.NumSubjects <= r.ceiling {
		return r.exemption
	}
	return exemption{last: info.State.LastSeq, subjects: info.State.NumSubjects}
}

// charged returns how many subjects of a stream count against its limit. The subjects beyond the exemption count twice, so
// they get half of the limit, and an exemption below half of the limit has no effect.
func (e exemption) charged(state jetstream.StreamState) uint64 {
	expired := (max(state.FirstSeq, e.last) - e.last) / dropsPerExemptSubject
	exempt := min(e.subjects-min(e.subjects, expired), state.NumSubjects)
	return min(state.NumSubjects, 2*(state.NumSubjects-exempt))
}

// recordSubjects updates the stream's record after a count, if the next publisher would otherwise get another exemption.
func (f *follower) recordSubjects(ctx context.Context, info *jetstream.StreamInfo) {
	saved, subjects := subjectRecordOf(info.Config), info.State.NumSubjects
	if saved.ceiling == 0 && f.subjects.cost(subjects) <= f.share.guaranteed()/2 {
		return
	}
	margin := uint64(f.share.countInterval()/SubjectCost(0)) + 1 // the new subjects until the next count
	if saved.exemption == f.exemption && subjects+margin <= saved.ceiling && saved.ceiling <= subjects+maxMargins*margin {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(f.laggards.target))
	defer cancel()
	// After a failure, the next count tries again.
	_, _ = jsapi.ChangeStream(ctx, f.laggards.target.Conn, info.Config.Name, func(info *jetstream.StreamInfo) error {
		info.Config = subjectRecord{f.exemption, subjects + 2*margin}.storeIn(info.Config)
		return nil
	})
}
