package message

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

var ann = &sdk.Writer{Users: []string{"digest:ann", "x509:CN=a b,O=ü%"}, Address: "::1"}

const annKnown = `known ["digest:ann" "x509:CN=a b,O=ü%"] ::1`

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// readDetails reads the details as the manual tells a subscriber to, and returns them as one line and the previous data.
func readDetails(t *testing.T, body string, msg *nats.Msg) (line string, data []byte) {
	t.Helper()
	var in struct {
		Writer struct {
			State, Address string
			Users          []string
		}
		Previous struct {
			State, Data string
			Base64      []byte `json:"data_base64"`
		}
		GroveWriter, GroveUsers, GroveAddress, GrovePrevious, GrovePreviousData string
	}
	header := msg.Header.Get
	attribute := func(name string) string { return must(url.PathUnescape(header("ce-grove" + name))) }
	switch body {
	case BodyRaw:
		in.GroveWriter, in.GroveUsers, in.GroveAddress = header("Grove-Writer"), header("Grove-Writer-Users"), header("Grove-Writer-Address")
		in.GrovePrevious, in.GrovePreviousData = header("Grove-Previous"), header("Grove-Previous-Data")
	case bodyCloudBinary:
		in.GroveWriter, in.GroveUsers, in.GroveAddress = attribute("writer"), attribute("users"), attribute("address")
		in.GrovePrevious, in.GrovePreviousData = attribute("previous"), attribute("previousdata")
	default:
		if err := json.Unmarshal(msg.Data, &in); err != nil {
			t.Fatal(err)
		}
	}
	w, p := &in.Writer, &in.Previous
	if body != bodyJSON {
		w.State, w.Address, p.State = in.GroveWriter, in.GroveAddress, in.GrovePrevious
		p.Base64 = must(base64.StdEncoding.DecodeString(in.GrovePreviousData))
		for user := range strings.FieldsFuncSeq(in.GroveUsers, func(r rune) bool { return r == ',' }) {
			w.Users = append(w.Users, must(url.PathUnescape(user)))
		}
	}
	if header("Grove-Writer") != w.State || header("Grove-Previous") != p.State || header("Grove-Writer-Address") != w.Address {
		t.Errorf("%s: the headers %.300v disagree with %+v", body, msg.Header, *w)
	}
	return fmt.Sprintf("%s %q %s; %s", w.State, w.Users, w.Address, p.State), append(p.Base64, p.Data...)
}

func TestDetailsInEveryBody(t *testing.T) {
	was := func(data string) *sdk.Previous { return &sdk.Previous{Data: []byte(data)} }
	for name, c := range map[string]struct {
		change     sdk.Change
		writer     *sdk.Writer
		visibility Visibility
		want, data string
	}{
		"changed":         {sdk.Change{Kind: sdk.Changed, Previous: was("old\r\n")}, ann, ShowPublic, annKnown + "; known", "old\r\n"},
		"deleted, binary": {sdk.Change{Kind: sdk.Deleted, Previous: was("\xff\x00")}, ann, ShowPublic, annKnown + "; known", "\xff\x00"},
		"empty":           {sdk.Change{Kind: sdk.Changed, Previous: was("")}, ann, ShowPublic, annKnown + "; known", ""},
		"null, by nobody": {sdk.Change{Kind: sdk.Deleted, Previous: new(sdk.Previous)}, new(sdk.Writer), ShowPublic, "known [] ; null", ""},
		"created":         {sdk.Change{Kind: sdk.Created}, ann, ShowPublic, annKnown + "; ", ""},
		"unknown":         {sdk.Change{Kind: sdk.Changed}, nil, ShowPublic, "unknown [] ; unknown", ""},
		"private":         {sdk.Change{Kind: sdk.Deleted, Private: true, Previous: was("old")}, ann, ShowPublic, "withheld [] ; withheld", ""},
		"private ACL":     {sdk.Change{Kind: sdk.ACLChanged, Private: true}, ann, ShowPublic, "withheld [] ; ", ""},
		"login required":  {sdk.Change{Kind: sdk.Changed, Previous: was("old")}, ann, ShowNone, "withheld [] ; withheld", ""},
		"all data":        {sdk.Change{Kind: sdk.Changed, Private: true, Previous: was("old")}, ann, ShowAll, annKnown + "; known", "old"},
		"long user": {
			sdk.Change{Kind: sdk.Changed, Previous: was("old")}, &sdk.Writer{Users: []string{strings.Repeat("u", 5000)}}, ShowPublic,
			"too-large [] ; known", "old",
		},
	} {
		c.change.Path = "/a"
		txn := &sdk.Transaction{Zxid: 7, Session: 3, Writer: c.writer, Changes: []sdk.Change{c.change}}
		for _, body := range Bodies {
			f := Format{Prefix: "grove", Body: body, Visibility: c.visibility, MaxPayload: 1 << 20}
			plain := f.Change(txn, 0).NATS()
			if got, _ := readDetails(t, body, plain); got != " [] ; " {
				t.Errorf("%s, %s: without details: %s", name, body, got)
			}
			f.Details = true
			msg := f.Change(txn, 0).NATS()
			if got, data := readDetails(t, body, msg); got != c.want || string(data) != c.data {
				t.Errorf("%s, %s: got %s %q, want %s %q", name, body, got, data, c.want, c.data)
			}
			for key, values := range plain.Header {
				if !slices.Equal(msg.Header[key], values) {
					t.Errorf("%s, %s: details change the header %s", name, body, key)
				}
			}
			if !bytes.HasPrefix(msg.Data, bytes.TrimSuffix(plain.Data, []byte("}"))) {
				t.Errorf("%s, %s: details change the body %s to %s", name, body, plain.Data, msg.Data)
			}
		}
	}
}

// Previous data is whole or missing. It never displaces the new data, and never makes a message that a stream rejects.
func TestDetailsKeepTheLimits(t *testing.T) {
	for _, c := range []struct {
		limit, path, data, previous int
		raw, json                   string // the states of the previous data
	}{
		{limit: 1 << 20, data: 100, previous: 32 << 10, raw: stateKnown, json: stateKnown},
		{limit: 1 << 20, data: 100, previous: 32<<10 + 1, raw: stateTooLarge, json: stateKnown},
		{limit: 1 << 20, path: 16_000, previous: 32 << 10, json: stateKnown},
		{limit: 10_000, data: 6000, previous: 1000, raw: stateKnown, json: stateKnown},
		{limit: 10_000, data: 6000, previous: 6000, raw: stateTooLarge, json: stateTooLarge},
		{limit: 10_000, previous: 9900, raw: stateTooLarge, json: stateTooLarge},
		{limit: 10_000, data: 20_000, previous: 1, raw: stateTooLarge, json: stateTooLarge},
	} {
		old := bytes.Repeat([]byte("o"), c.previous)
		txn := &sdk.Transaction{Zxid: 7, Writer: ann, Changes: []sdk.Change{{
			Kind: sdk.Changed, Path: "/" + strings.Repeat("p", c.path), Data: bytes.Repeat([]byte("n"), c.data), Previous: &sdk.Previous{Data: old},
		}}}
		for body, want := range map[string]string{BodyRaw: c.raw, bodyCloudBinary: c.raw, bodyJSON: c.json, bodyCloud: c.json} {
			f := Format{Prefix: "grove", Body: body, Details: true, MaxPayload: c.limit}
			msg := f.Change(txn, 0).NATS()
			got, data := readDetails(t, body, msg)
			if want != "" && got != annKnown+"; "+want || bytes.Equal(data, old) != strings.HasSuffix(got, stateKnown) {
				t.Errorf("%s, %+v: got %s with %d bytes", body, c, got, len(data))
			}
			size, fits := f.Fits(f.Change(txn, 0))
			if truncated := msg.Header.Get(HeaderTruncated) != ""; !fits || size-len(msg.Data) >= 64<<10 || truncated != (c.data > c.limit) {
				t.Errorf("%s, %+v: %d bytes with a body of %d, truncated: %v", body, c, size, len(msg.Data), truncated)
			}
		}
	}
}

// A stream with room for a change but not for its writer still gets the change.
func TestWriterYieldsToTheChange(t *testing.T) {
	txn := &sdk.Transaction{
		Zxid: 7, Writer: &sdk.Writer{Users: []string{strings.Repeat("u", 2000)}}, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/a"}},
	}
	for _, body := range Bodies {
		f := Format{Prefix: "grove", Body: body, Details: true, MaxPayload: 1500}
		if msg := f.Change(txn, 0); !f.accepts(msg) || msg.NATS().Header.Get(headerWriter) != stateTooLarge {
			t.Errorf("%s: %d bytes, and the writer is %s", body, msg.NATS().Size(), msg.NATS().Header.Get(headerWriter))
		}
	}
}
