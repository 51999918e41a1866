package message

import (
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

// DataSubjects returns the subjects of the messages that can have data of a node, or the message of its writer.
func DataSubjects(prefix, path string) (subjects []string) {
	for _, kind := range []string{sdk.Created.String(), sdk.Changed.String(), sdk.Deleted.String(), kindSnapshot} {
		subjects = append(subjects, Subject(prefix, kind, path))
	}
	return subjects
}

// HasData reports whether a message with one of the DataSubjects shows data of its node, or the message of its writer.
func HasData(header nats.Header) bool {
	switch header.Get(HeaderKind) {
	case kindGap: // a copy for a consumer's filter
		return false
	case sdk.Deleted.String():
		return header.Get(headerPrevious) == stateKnown || header.Get(headerMessage) != ""
	}
	return header.Get(headerWithheld) == ""
}
