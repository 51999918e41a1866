package subscriptions

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/adapters/nats/internal/takeover"
	"github.com/grove-coordination/grove/sdk"
)

const (
	maxRequest = 512 << 10 // bytes
	gapKind    = "gap"     // also the ID of a gap that replaces no single change

	changeReserve = 256  // bytes of a change in JSON, without its path and data
	noteReserve   = 96   // bytes of a note in JSON, without its message
	pageReserve   = 1024 // bytes of a reply without its changes
)

// request is the body of a request.
type request struct {
	Name       string   `json:"name"`
	Paths      []string `json:"paths"`
	Pool       bool     `json:"pool"`
	Ack        string   `json:"ack"`
	Max        int      `json:"max"`
	WaitMS     int64    `json:"wait_ms"`
	Working    string   `json:"working"`
	Unfinished string   `json:"unfinished"`
	Batch      bool     `json:"batch"`
}

// page is the body of a reply.
type page struct {
	Ack      string   `json:"ack"`
	WaitMS   int64    `json:"wait_ms"` // the longest wait that makes sense at this server
	Outdated bool     `json:"outdated,omitempty"`
	Changes  []change `json:"changes"`
}

// change is a change or a gap. The zxid is a string, because JavaScript cannot hold all its digits in a number.
type change struct {
	Kind       string        `json:"kind"`
	ID         string        `json:"id"`
	Path       string        `json:"path,omitempty"`
	Data       jsonsize.Text `json:"data,omitzero"`
	Base64     []byte        `json:"data_base64,omitempty"`
	Withheld   bool          `json:"withheld,omitempty"`
	Version    *int32        `json:"version,omitempty"`
	Zxid       int64         `json:"zxid,omitempty,string"`
	Time       int64         `json:"time,omitempty"`
	Deliveries int           `json:"deliveries,omitempty"`
	note
}

// note has the fields of an sdk.Note.
type note struct {
	Message string     `json:"message,omitempty"`
	Marker  sdk.Marker `json:"marker,omitempty"`
	Reverts int64      `json:"reverts,omitempty,string"`
	BackTo  int64      `json:"back_to,omitempty,string"`
}

// parseRequest reads the body of a request.
func parseRequest(body []byte) (sdk.SubscriptionRequest, error) {
	if len(body) > maxRequest {
		return sdk.SubscriptionRequest{}, fmt.Errorf("the request has more than %d bytes", maxRequest)
	}
	r := request{Max: 1, WaitMS: 1000}
	if err := service.Decode(body, &r); err != nil {
		return sdk.SubscriptionRequest{}, err
	}
	parsed := sdk.SubscriptionRequest{
		Name: r.Name, Paths: r.Paths, Pool: r.Pool, Ack: r.Ack, Max: r.Max, Wait: time.Duration(r.WaitMS) * time.Millisecond,
		Working: r.Working != "", Batch: r.Batch,
	}
	id := r.Working + r.Unfinished
	switch {
	case r.WaitMS < 0 || r.WaitMS > sdk.MaxSubscriptionWait.Milliseconds():
		return parsed, fmt.Errorf("wait_ms: %d is not from 0 to %d", r.WaitMS, sdk.MaxSubscriptionWait.Milliseconds())
	case id == "":
		return parsed, nil
	case r.Working != "" && r.Unfinished != "" || r.Ack == "":
		return parsed, fmt.Errorf("working and unfinished: send only one of them, together with ack")
	}
	at, ok := parseID(id)
	if !ok {
		return parsed, fmt.Errorf("working and unfinished: %.300q is not the id of a change", id)
	}
	parsed.Unfinished = &at
	return parsed, nil
}

// idOf returns the ID of a change, in the form of the header Nats-Msg-Id.
func idOf(cluster string, at sdk.Position) string {
	id := make([]byte, 0, 64)
	if cluster != "" {
		id = append(append(id, cluster...), '-')
	}
	id = append(strconv.AppendInt(id, at.Zxid, 16), '-')
	return string(strconv.AppendInt(id, int64(at.Index), 10))
}

// parseID returns the position of the change with an ID. That of a gap lies before all changes.
func parseID(id string) (at sdk.Position, ok bool) {
	parts := strings.Split(id, "-")
	if len(parts) < 2 {
		return at, id == gapKind
	}
	zxid, zxidErr := strconv.ParseInt(parts[len(parts)-2], 16, 64)
	index, indexErr := strconv.Atoi(parts[len(parts)-1])
	return sdk.Position{Zxid: zxid, Index: index}, zxidErr == nil && indexErr == nil
}

// pageOf returns the reply for a page, and about its bytes. A change that does not fit into a message becomes a gap.
func (c *Config) pageOf(from *sdk.SubscriptionPage, maxPayload int) (p page, bytes int) {
	p = page{Ack: from.Ack, WaitMS: c.Wait.Milliseconds(), Outdated: from.Outdated, Changes: make([]change, 0, len(from.Changes))}
	if from.Gap {
		p.Changes = append(p.Changes, change{Kind: gapKind, ID: gapKind})
	}
	if takeover.IsReceipt(from.Ack) && c.Visibility == message.ShowAll { // the stream lacks the data of a private change
		c = new(*c)
		c.Visibility = message.ShowPublic
	}
	bytes = pageReserve
	for i := range from.Changes {
		d := &from.Changes[i]
		if !c.Publishes(&d.Change) {
			continue
		}
		next, size := c.changeOf(d, maxPayload-bytes)
		if bytes+size > maxPayload {
			next, size = change{Kind: gapKind, ID: next.ID}, changeReserve
		}
		p.Changes = append(p.Changes, next)
		bytes += size
	}
	return p, bytes
}

// changeOf returns a change and about its bytes. Its data is text if it is UTF-8 and fits into some bytes in that form.
func (c *Config) changeOf(d *sdk.Delivery, room int) (_ change, bytes int) {
	next := change{
		Kind: d.Kind.String(), ID: idOf(c.Cluster, d.At), Path: d.Path, Version: &d.Version, Zxid: d.At.Zxid, Time: d.Time,
		Deliveries: d.Deliveries, Data: jsonsize.Text{},
	}
	bytes = changeReserve + len(c.Cluster) + jsonsize.Of(d.Path)
	if d.Note != nil && c.Visibility.Shows(!d.Private) {
		next.note = note(*d.Note)
		bytes += noteReserve + jsonsize.Of(d.Note.Message)
	}
	if d.Kind != sdk.Created && d.Kind != sdk.Changed || len(d.Data) == 0 && c.Visibility.Shows(!d.Private) {
		return next, bytes
	}
	if !c.Visibility.Shows(!d.Private) {
		next.Withheld = true
		return next, bytes
	}
	if utf8.Valid(d.Data) {
		if size := jsonsize.Of(jsonsize.Text(d.Data)); bytes+size <= room {
			next.Data = d.Data
			return next, bytes + size
		}
	}
	next.Data = nil
	next.Base64 = d.Data
	return next, bytes + base64.StdEncoding.EncodedLen(len(d.Data))
}
