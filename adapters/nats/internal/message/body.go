package message

import (
	"encoding/json"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
)

// The formats of a body. See cloudevent.go for two more.
const (
	BodyRaw  = "raw"  // the data of the node, unchanged
	bodyJSON = "json" // an object with the data and with the information of the headers
)

// Bodies lists the valid values of [Format.Body].
var Bodies = []string{BodyRaw, bodyJSON, bodyCloud, bodyCloudBinary}

// event describes what a message reports. It is also the body in the format json. Session ids are strings, because many
// JSON parsers cannot hold 64-bit numbers.
type event struct {
	Zxid          int64   `json:"zxid"`
	Index         int     `json:"idx"`
	Size          int     `json:"txn_size"`
	Time          int64   `json:"time,omitempty"` // milliseconds since 1970, by the leader's clock
	Session       string  `json:"session,omitempty"`
	Kind          string  `json:"kind"`
	Path          string  `json:"path"`
	PathTruncated bool    `json:"path_truncated,omitempty"` // see headerPathTruncated
	Version       int32   `json:"version"`
	Owner         string  `json:"owner,omitempty"` // the session of an ephemeral node
	Data          *string `json:"data,omitempty"`  // the data, if it is UTF-8
	Base64        []byte  `json:"data_base64,omitempty"`
	Truncated     bool    `json:"data_truncated,omitempty"` // see HeaderTruncated
	Withheld      bool    `json:"data_withheld,omitempty"`  // see headerWithheld
	note
	details
}

func eventOf(txn *sdk.Transaction, index int) event {
	c := &txn.Changes[index]
	return event{
		Zxid: txn.Zxid, Index: index, Size: len(txn.Changes), Time: txn.Time, Session: SessionID(txn.Session),
		Kind: c.Kind.String(), Path: c.Path, Version: c.Version, Owner: SessionID(c.Owner),
	}
}

// SessionID formats the id of a session for a JSON body. It returns "" for 0, which means no session.
func SessionID(id int64) string {
	if id == 0 {
		return ""
	}
	return string(strconv.AppendUint(append(make([]byte, 0, 18), "0x"...), uint64(id), 16))
}

// withhold removes the writer's session from the event, and marks the event and the message as withheld. It returns the data
// to publish instead, which is none.
func (e *event) withhold(msg *Message) (data []byte) {
	e.Session, e.Withheld = "", true
	msg.set(headerWithheld, "true")
	return nil
}

// encode returns the JSON body with as much of the data as fits into limit bytes.
func (e event) encode(data []byte, limit int) (body []byte, truncated bool) {
	if len(e.Path) > maxPathHeader {
		e.Path, e.PathTruncated = e.Path[:maxPathHeader], true
	}
	return encodeWithin(data, limit, e.marshal)
}

func (e event) marshal(text *string, data []byte, truncated bool) []byte {
	e.Data, e.Base64, e.Truncated = text, data, truncated
	return mustMarshal(e)
}

// marshalFunc returns a JSON body that holds text, binary data or neither.
type marshalFunc func(text *string, data []byte, truncated bool) []byte

// encodeWithin marshals data as text if it is UTF-8, and otherwise as base64. If the body is longer than limit, it marshals
// the start of the data instead, as base64.
func encodeWithin(data []byte, limit int, marshal marshalFunc) (body []byte, truncated bool) {
	switch {
	case data == nil:
		body = marshal(nil, nil, false)
	case utf8.Valid(data):
		text := string(data)
		body = marshal(&text, nil, false)
	default:
		body = marshal(nil, data, false)
	}
	if len(body) <= limit {
		return body, false
	}
	overhead := len(marshal(nil, []byte{0, 0, 0}, true)) - len("AAAA")
	fits := max(limit-overhead, 0) / 4 * 3
	return marshal(nil, data[:min(fits, len(data))], true), true
}

func mustMarshal(v any) []byte {
	body, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("nats: cannot write a message as JSON: %v", err))
	}
	return body
}
