package nats

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const (
	firstAttempt = time.Second            // how long findStream waits for the first answer; it waits longer after a timeout
	retryPause   = 200 * time.Millisecond // between two attempts
)

// streamFinder is the part of jetstream.JetStream that findStream uses.
type streamFinder interface {
	StreamNameBySubject(ctx context.Context, subject string) (string, error)
}

// findStream returns the name of the stream with a subject. It asks again until ctx ends while the NATS cluster is starting:
// its servers drop or refuse requests until they have a leader, and then have no stream until the publisher creates it.
func findStream(ctx context.Context, js streamFinder, subject string) (string, error) {
	for timeout := firstAttempt; ; {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		name, starting, err := askForStream(attempt, js, subject)
		cancel()
		if !starting {
			return name, err
		}
		if errors.Is(err, context.DeadlineExceeded) {
			timeout += timeout / 2
		}
		select {
		case <-ctx.Done():
			return "", err
		case <-time.After(retryPause):
		}
	}
}

// askForStream makes one attempt of findStream, and reports whether the cluster is still starting.
func askForStream(ctx context.Context, js streamFinder, subject string) (name string, starting bool, err error) {
	if name, err = js.StreamNameBySubject(ctx, subject); errors.Is(err, jetstream.ErrStreamNotFound) {
		if _, anyStream := js.StreamNameBySubject(ctx, ">"); anyStream != nil {
			return "", true, err
		}
		name, err = js.StreamNameBySubject(ctx, subject) // the publisher may have created the stream between the two requests
	}
	return name, isUnavailable(err), err
}

func isUnavailable(err error) bool {
	refusal, refused := errors.AsType[*jetstream.APIError](err)
	return errors.Is(err, context.DeadlineExceeded) || refused && refusal.Code == http.StatusServiceUnavailable
}
