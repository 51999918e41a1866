package nats

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// Signature returns the signature that a publisher without a secret gives the message with this sequence number in a stream.
func Signature(stream string, sequence uint64, header nats.Header) string {
	signer, err := message.SecretSigner(stream, "")
	if err != nil {
		panic(err)
	}
	return signer.Sign(sequence, header)
}

// SetHealthTimeout makes the adapters that a test creates report a fault after this time. The test must not be parallel.
func SetHealthTimeout(t *testing.T, timeout time.Duration) {
	t.Setenv("GROVE_NOT_PARALLEL", "1") // panics in a parallel test
	before := healthTimeout
	healthTimeout = timeout
	t.Cleanup(func() { healthTimeout = before })
}

// SetProgressInterval makes the adapters that a test creates publish progress markers this often. The test must not be
// parallel.
func SetProgressInterval(t *testing.T, interval time.Duration) {
	t.Setenv("GROVE_NOT_PARALLEL", "1") // panics in a parallel test
	before := progressInterval
	progressInterval = interval
	t.Cleanup(func() { progressInterval = before })
}
