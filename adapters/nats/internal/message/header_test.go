package message

import (
	"net/url"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

// url.QueryUnescape reads a plus sign as a space, like Java's URLDecoder and PHP's urldecode.
func TestAllDecodersReadTheHeadersAlike(t *testing.T) {
	const path, user = "/releases/1.2.0+build 5%", "sasl:ann+ci@example.com"
	txn := &sdk.Transaction{Zxid: 1, Writer: &sdk.Writer{Users: []string{user}, Address: "fe80::1%a+b"}, Changes: []sdk.Change{
		{Kind: sdk.Changed, Path: path, Previous: &sdk.Previous{Data: []byte(">>>")}},
	}}
	msg := Format{Prefix: "grove", Body: bodyCloudBinary, Details: true, MaxPayload: 1 << 20}.Change(txn, 0).NATS()
	for name, want := range map[string]string{
		HeaderPath: path, headerUsers: user, headerAddress: txn.Writer.Address, "ce-subject": path, "ce-grovepreviousdata": "Pj4+",
	} {
		for _, decode := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
			if got, err := decode(msg.Header.Get(name)); got != want {
				t.Errorf("%s: %s is read as %q, want %q: %v", name, msg.Header.Get(name), got, want, err)
			}
		}
	}
	if want := "grove.changed.releases.1%2E2%2E0+build%205%25"; msg.Subject != want {
		t.Errorf("the subject is %s, want %s", msg.Subject, want)
	}
}

// The streams of release 0.10.0 have such headers.
func TestStoredPlusSignIsNoSpace(t *testing.T) {
	header := nats.Header{HeaderPath: {"/a+b%20c"}}
	if path, ok := PathOf(header); !ok || path != "/a+b c" || PathStart(header) != path {
		t.Errorf("the path is %q, and its start %q", path, PathStart(header))
	}
}
