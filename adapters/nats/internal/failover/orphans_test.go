package failover

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

func TestOnlyAConsumerThatHasGoneWithoutItsPlaceIsAnOrphan(t *testing.T) {
	o := newOrphans(nil, nil, "")
	report := func(peer string, names ...string) {
		var hosted []server.CreateConsumerRequest
		for _, name := range names {
			config := server.ConsumerConfig{Name: name, AckPolicy: server.AckNone}
			if name == "durable" {
				config.Durable = name
			}
			hosted = append(hosted, server.CreateConsumerRequest{Stream: "S", Config: config})
		}
		text, err := json.Marshal(hosted)
		if err != nil {
			t.Fatal(err)
		}
		o.noteReport(peer, text)
	}
	report("gone", "ordered", "durable", "moved", "back")
	report("other", "moved")
	stranded := o.lose("gone", nil, time.Now())
	report("gone", "back")
	if _, waits := o.waiting[consumerName{0, "S", "ordered"}]; !waits || len(o.waiting) != 1 || !slices.Equal(stranded, []string{"durable"}) {
		t.Errorf("the orphans are %v, and the stranded ones %v", o.waiting, stranded)
	}
}

func TestRequestedConsumerIsAnOrphanOnlyWhileAServerIsAbsent(t *testing.T) {
	o, now := newOrphans(nil, nil, ""), time.Now()
	request := func(names ...string) {
		for _, name := range names {
			o.noteRequest(0, fmt.Appendf(nil, `{"stream_name":"S","config":{"name":%q,"ack_policy":"none","mem_storage":true}}`, name), now)
		}
	}
	request("slow")
	o.checkRequests(nil, false, now.Add(createTime))
	o.noteReport("gone", []byte(`[{"stream_name":"S","config":{"name":"kept","durable_name":"kept"}}]`))
	o.noteReport("other", []byte(`[{"stream_name":"S","config":{"name":"there"}}]`))
	o.lose("gone", nil, now)
	request("lost", "kept", "there", "here", "a.b")
	o.checkRequests(map[consumerName]*server.ConsumerInfo{{0, "S", "here"}: {}}, true, now.Add(createTime))
	if o.waiting[consumerName{0, "S", "lost"}] == nil || len(o.waiting) != 1 || len(o.requested) != 0 {
		t.Errorf("the orphans are %v", o.waiting)
	}
}
