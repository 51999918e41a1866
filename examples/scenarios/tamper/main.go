// Program tamper keeps a ledger of all changes, in which each entry has a hash of itself and of the entries before. The
// hashes are in Grove too. So the program finds the first entry that was changed later. The variable NATS names the
// server that has the change log.
package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/examples/scenarios/crew"
	"github.com/grove-coordination/grove/sdk"
)

const (
	changes = 100
	victim  = 42 // the entry that is changed later
)

// entry is a line of the ledger.
type entry struct {
	text string
	hash []byte
}

func main() {
	ctx := context.Background()
	c, root := crew.Begin(ctx, "tamper")
	defer c.Close()
	_, err := c.Create(ctx, root+"/account", []byte("0"), sdk.ModePersistent, nil)
	crew.Check(err)
	for i := range changes - 1 {
		_, err := c.Set(ctx, root+"/account", fmt.Append(nil, i+1), sdk.AnyVersion)
		crew.Check(err)
	}

	ledger := read(ctx, "grove.*.scenarios."+path.Base(root)+".>")
	var hashes []byte
	for _, e := range ledger {
		hashes = append(hashes, e.hash...)
	}
	_, err = c.CreateParents(ctx, "/ledgers/"+path.Base(root), hashes, sdk.ModePersistent, nil) // protect it with an ACL
	crew.Check(err)
	hashes, _, err = c.Get(ctx, "/ledgers/"+path.Base(root))
	crew.Check(err)
	crew.Prove("entries in the ledger", len(ledger), changes)
	crew.Prove("first changed entry of the untouched ledger, 0 for none", firstChanged(ledger, hashes), 0)

	forged := slices.Clone(ledger)
	forged[victim-1].text += "000"
	crew.Prove("first changed entry after one was changed", firstChanged(forged, hashes), victim)
	chain(forged)
	crew.Prove("first changed entry after all hashes were computed again", firstChanged(forged, hashes), victim)
}

// read makes a ledger of the changes that the stream has.
func read(ctx context.Context, subject string) (ledger []entry) {
	conn, err := nats.Connect(cmp.Or(os.Getenv("NATS"), nats.DefaultURL))
	crew.Check(err)
	defer conn.Close()
	stream, err := jetstream.New(conn)
	crew.Check(err)
	consumer, err := stream.OrderedConsumer(ctx, "GROVE", jetstream.OrderedConsumerConfig{FilterSubjects: []string{subject}})
	crew.Check(err)
	messages, err := consumer.Messages(jetstream.PullExpiry(2*time.Second), jetstream.PullHeartbeat(time.Second))
	crew.Check(err)
	defer messages.Stop()
	for len(ledger) < changes {
		msg, err := messages.Next()
		crew.Check(err)
		h := msg.Headers()
		ledger = append(ledger, entry{text: fmt.Sprintf("%s %s %s %q", h.Get("Grove-Zxid"), h.Get("Grove-Kind"), h.Get("Grove-Path"), msg.Data())})
	}
	chain(ledger)
	return ledger
}

// chain gives each entry its hash.
func chain(ledger []entry) {
	var before []byte
	for i := range ledger {
		before = hashOf(before, ledger[i].text)
		ledger[i].hash = before
	}
}

func hashOf(before []byte, text string) []byte {
	hash := sha256.Sum256(append(slices.Clone(before), text...))
	return hash[:]
}

// firstChanged is the number of the first entry that is not as it was when its hash was stored; 0 for none.
func firstChanged(ledger []entry, hashes []byte) int {
	var before []byte
	for i, e := range ledger {
		before = hashOf(before, e.text)
		if !bytes.Equal(before, e.hash) || !bytes.Equal(before, hashes[i*sha256.Size:(i+1)*sha256.Size]) {
			return i + 1
		}
	}
	return 0
}
