package message

import (
	"cmp"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"
)

// The two modes of the NATS binding of CloudEvents 1.0. In the structured mode the body is the event as JSON. In the binary
// mode the body is the data, and headers hold the attributes. Markers use the binary mode in both cases.
const (
	bodyCloud       = "cloudevents"
	bodyCloudBinary = "cloudevents-binary"
)

const (
	cloudVersion      = "1.0"
	cloudHeader       = "ce-"
	headerContentType = "Content-Type"
	contentCloud      = "application/cloudevents+json"
	contentText       = "text/plain; charset=utf-8"
	contentBytes      = "application/octet-stream"
	cloudType         = "grove."  // followed by the kind
	cloudSource       = "/grove/" // followed by the name of the cluster
	maxCloudSubject   = maxPathHeader
	cloudZxid         = "grovezxid" // a string, because the numbers of CloudEvents have 32 bits
	cloudNodeVersion  = "groveversion"
	cloudWithheld     = "grovewithheld"
)

// cloudEvent is the body in the structured mode.
type cloudEvent struct {
	SpecVersion string  `json:"specversion"`
	ID          string  `json:"id"`
	Source      string  `json:"source"`
	Type        string  `json:"type"`
	Subject     string  `json:"subject,omitempty"` // the path
	Time        string  `json:"time,omitempty"`
	ContentType string  `json:"datacontenttype,omitempty"`
	Zxid        string  `json:"grovezxid"`
	Version     int32   `json:"groveversion"`
	Truncated   bool    `json:"grovetruncated,omitempty"`
	Withheld    bool    `json:"grovewithheld,omitempty"`
	Data        *string `json:"data,omitempty"`
	Base64      []byte  `json:"data_base64,omitempty"`
	cloudNote
	cloudDetails
}

// cloudEvent returns the attributes of the CloudEvent for a message. The event has the id of the message, if there is one.
// Otherwise, as for a node of a snapshot, its id is made of zxid, kind and path.
func (f Format) cloudEvent(msg *Message, e event) cloudEvent {
	c := cloudEvent{
		SpecVersion: cloudVersion, ID: cmp.Or(string(msg.id), fmt.Sprintf("%x-%s-%s", e.Zxid, e.Kind, e.Path)),
		Source: cloudSource + f.Cluster, Type: cloudType + e.Kind, Subject: e.Path,
		Zxid: strconv.FormatInt(e.Zxid, 10), Version: e.Version, Withheld: e.Withheld, cloudDetails: e.extensions(),
		cloudNote: e.forCloud(),
	}
	if e.Time != 0 {
		c.Time = time.UnixMilli(e.Time).UTC().Format("2006-01-02T15:04:05.000Z07:00")
	}
	if len(c.Subject) > maxCloudSubject {
		c.Subject = c.Subject[:maxCloudSubject]
	}
	return c
}

// marshal implements marshalFunc.
func (e cloudEvent) marshal(text *string, data []byte, truncated bool) []byte {
	e.Data, e.Base64, e.Truncated = text, data, truncated
	switch {
	case text != nil:
		e.ContentType = contentText
	case data != nil:
		e.ContentType = contentBytes
	}
	return mustMarshal(e)
}

// setHeaders sets the attributes as headers, for the binary mode.
func (e cloudEvent) setHeaders(msg *Message, data []byte) {
	for _, attribute := range []struct{ name, value string }{
		{"specversion", e.SpecVersion}, {"id", e.ID}, {"source", e.Source}, {"type", e.Type}, {"subject", e.Subject},
		{"time", e.Time}, {cloudZxid, e.Zxid}, {cloudNodeVersion, strconv.FormatInt(int64(e.Version), 10)},
		{"grovewriter", e.Writer}, {"groveusers", e.Users}, {"groveaddress", e.Address},
		{"groveprevious", e.Previous}, {"grovepreviousdata", e.PreviousData},
		{"grovemessage", e.Message}, {"grovemarker", e.Marker}, {"grovereverts", e.Reverts}, {"grovebackto", e.BackTo},
	} {
		if attribute.value != "" {
			msg.set(cloudHeader+attribute.name, string(appendEscaped(nil, attribute.value, plainInCloud)))
		}
	}
	if e.Withheld {
		msg.set(cloudHeader+cloudWithheld, "true")
	}
	switch {
	case data == nil:
	case utf8.Valid(data):
		msg.set(cloudHeader+"datacontenttype", string(appendEscaped(nil, contentText, plainInCloud)))
	default:
		msg.set(cloudHeader+"datacontenttype", contentBytes)
	}
}

// plainInCloud reports whether a byte needs no escaping in the header of an attribute.
func plainInCloud(c byte) bool { return plainInHeader(c) && c != '"' }

// finishMarker turns a marker into a CloudEvent too, if the other messages are CloudEvents.
func (f Format) finishMarker(msg *Message, zxid int64, kind string) *Message {
	if f.Body == bodyCloud || f.Body == bodyCloudBinary {
		f.cloudEvent(msg, event{Zxid: zxid, Kind: kind}).setHeaders(msg, nil)
	}
	return msg
}
