package message

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

var cloudTxn = &sdk.Transaction{Zxid: 4, Time: 1_700_000_000_123, Changes: []sdk.Change{
	{Kind: sdk.Created, Path: "/app/ü x", Data: []byte("hello"), Version: 3},
	{Kind: sdk.Changed, Path: "/b", Data: []byte("\xff\x00")},
	{Kind: sdk.Deleted, Path: "/b"},
}}

// parseEvent reads a message as a CloudEvents client would, and checks that it has the required attributes.
func parseEvent(t *testing.T, msg *nats.Msg) (attributes map[string]string, data []byte) {
	t.Helper()
	attributes = map[string]string{}
	if strings.HasPrefix(msg.Header.Get("Content-Type"), "application/cloudevents") {
		var all map[string]any
		if err := json.Unmarshal(msg.Data, &all); err != nil {
			t.Fatal(err)
		}
		for name, value := range all {
			if text, ok := value.(string); ok {
				attributes[name] = text
			}
		}
		data = []byte(attributes["data"])
		if text, ok := attributes["data_base64"]; ok {
			data, _ = base64.StdEncoding.DecodeString(text)
		}
	} else {
		for name, values := range msg.Header {
			if attribute, ok := strings.CutPrefix(name, "ce-"); ok {
				attributes[attribute], _ = url.PathUnescape(values[0])
			}
		}
		data = msg.Data
	}
	if attributes["specversion"] != "1.0" || attributes["id"] == "" || attributes["source"] == "" || attributes["type"] == "" {
		t.Errorf("%s is no event: %v", msg.Subject, attributes)
	}
	return attributes, data
}

func TestCloudEvents(t *testing.T) {
	for _, body := range []string{bodyCloud, bodyCloudBinary} {
		f := Format{Prefix: "grove", Cluster: "c1", Body: body, MaxPayload: 1 << 20}
		for i, want := range []map[string]string{
			{"id": "c1-4-0", "source": "/grove/c1", "type": "grove.created", "subject": "/app/ü x", "time": "2023-11-14T22:13:20.123Z",
				"datacontenttype": "text/plain; charset=utf-8", "grovezxid": "4"},
			{"id": "c1-4-1", "type": "grove.changed", "subject": "/b", "datacontenttype": "application/octet-stream"},
			{"id": "c1-4-2", "type": "grove.deleted", "datacontenttype": ""},
		} {
			attributes, data := parseEvent(t, f.Change(cloudTxn, i).NATS())
			for name, value := range want {
				if attributes[name] != value {
					t.Errorf("%s %d: %s is %q, want %q", body, i, name, attributes[name], value)
				}
			}
			if string(data) != string(cloudTxn.Changes[i].Data) {
				t.Errorf("%s %d: data %q", body, i, data)
			}
		}
		ids := map[string]bool{}
		for _, msg := range []*Message{
			f.Gap(1, 2, true), f.SnapshotEnd(2, 0), f.Progress(2), f.SkippedChange(cloudTxn, 0, 9), f.SkippedNode(2, 9),
			f.SnapshotNode(2, &cloudTxn.Changes[0]), f.SnapshotNode(2, &cloudTxn.Changes[1]), f.ReadNode(2, "/n", &sdk.Result{}),
		} {
			attributes, _ := parseEvent(t, msg.NATS())
			if id := attributes["id"]; ids[id] {
				t.Errorf("%s: id %s again", msg.Subject, id)
			} else {
				ids[id] = true
			}
		}
	}
}

// What is too long is cut, and says so, in every form.
func TestCloudEventsAreCut(t *testing.T) {
	large := &sdk.Transaction{Zxid: 4, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/a", Data: []byte(strings.Repeat("<", 5000))}}}
	for _, body := range Bodies {
		f := Format{Prefix: "grove", Body: body, MaxPayload: 3000}
		msg := f.Change(large, 0)
		if size, fits := f.Fits(msg); !fits || size < 2000 || msg.NATS().Header.Get(HeaderTruncated) != "true" {
			t.Errorf("%s: %d bytes, %v", body, size, msg.NATS().Header)
		}
	}
}

// JetStream rejects more than 64 KiB of headers, however large a message may be. The publisher must learn that beforehand.
func TestHeadersBeyondTheLimitOfJetStreamDoNotFit(t *testing.T) {
	format := Format{Prefix: "grove", Body: bodyCloudBinary, MaxPayload: 8 << 20}
	for letters, want := range map[int]bool{4000: true, 9000: false} {
		msg := format.Change(&sdk.Transaction{Zxid: 1, Changes: []sdk.Change{{Kind: sdk.Deleted, Path: "/" + strings.Repeat("ü", letters)}}}, 0)
		size, fits := format.Fits(msg)
		if fits != want || size != msg.NATS().Size()-len(msg.Subject)+format.reserved() {
			t.Errorf("a path of %d letters: fits is %v with %d bytes, and the message has %d", letters, fits, size, msg.NATS().Size())
		}
	}
}
