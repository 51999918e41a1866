package audit

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// linesOf returns the lines that a new log with a key file writes.
func linesOf(t *testing.T, keyFile string, writes ...*core.Audited) (lines []line) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "audit.log")
	l := open1(t, name)
	if err := l.UseKey(keyFile, digest.Algorithm{}); err != nil {
		t.Fatal(err)
	}
	for _, a := range writes {
		l.Add(a)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for one := range strings.Lines(string(text)) {
		lines = append(lines, line{})
		if err := json.Unmarshal([]byte(one), &lines[len(lines)-1]); err != nil {
			t.Fatal(err)
		}
	}
	return lines
}

func loggedIn(credentials ...string) *core.Audited {
	a := &core.Audited{Op: sdk.Op{Kind: sdk.OpDelete, Path: "/a"}}
	for _, credential := range credentials {
		a.Who = append(a.Who, digest.Identity([]byte(credential)))
	}
	a.Claimed = a.Who
	return a
}

// A tag tells the right password from a wrong one, also after a restart. Without the key it tells nothing.
func TestTagsOfLogins(t *testing.T) {
	key := filepath.Join(t.TempDir(), "audit.key")
	first := linesOf(t, key, loggedIn("alice:right"), loggedIn("alice:wrong"))
	restarted := linesOf(t, key, loggedIn("alice:right"))
	elsewhere := linesOf(t, key+"2", loggedIn("alice:right"))
	if tag := first[0].Claimed; tag == first[1].Claimed || tag != restarted[0].Claimed || tag == elsewhere[0].Claimed {
		t.Errorf("right and wrong: %+v; after a restart: %+v; with another key: %+v", first, restarted, elsewhere)
	}
}

func TestAClientCannotForgeOrInflateItsNames(t *testing.T) {
	certified, asserted := loggedIn(), loggedIn()
	certified.Who = []sdk.Identity{{Scheme: "ip", ID: "10.0.0.7"}, {Scheme: "x509", ID: `CN=eve\,super,OU=ops`}}
	asserted.Who = []sdk.Identity{{Scheme: "ip", ID: "10.0.0.8"}, {Scheme: "sasl", ID: "admin"}}
	asserted.Claimed = asserted.Who
	var got []string
	for _, l := range linesOf(t, filepath.Join(t.TempDir(), "audit.key"), certified, asserted,
		loggedIn("eve,super\n{}:pw"), loggedIn("only-a-password"), loggedIn(strings.Repeat("a", 4000)+":pw"),
		loggedIn(strings.Fields("a: b: c: d: e: f: g: h: i: j:")...)) {
		got = append(got, fmt.Sprintf("%s|%s|%s", l.User, l.IP, regexp.MustCompile("#[0-9a-f]{16}").ReplaceAllString(l.Claimed, "#")))
	}
	same(t, got, `x509:CN=eve\%2Csuper,OU=ops|10.0.0.7|`, "||ip:10.0.0.8,sasl:admin",
		"||digest:eve%2Csuper\n{}#", "||digest#", "||digest:"+strings.Repeat("a", maxClaim-len("digest:"))+"…#",
		"||digest:a#,digest:b#,digest:c#,digest:d#,digest:e#,digest:f#,digest:g#,digest:h#,…")
}

func TestACLsHaveNoPasswords(t *testing.T) {
	var got []string
	for _, text := range strings.Fields("digest:joe:hash digest:secret auth:joe:secret auth: Digest:joe:hash sasl:joe:secret sasl:joe " +
		"ip:::1 x509:CN=a,OU=b sasl:a,world") {
		scheme, id, _ := strings.Cut(text, ":")
		got = append(got, acl([]sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: scheme, ID: id}}}))
	}
	same(t, got, "digest:joe:x:r", "digest:x:r", "auth:joe:x:r", "auth::r", "Digest:joe:x:r", "sasl:joe:x:r", "sasl:joe:r",
		"ip:::1:r", "x509:CN=a,OU=b:r", "sasl:a%2Cworld:r")
}

func TestEachNodeOfALeaseHasALine(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	l := open1(t, name)
	l.Add(&core.Audited{Cause: "leaseExpired", Op: sdk.Op{Lease: 7}, Deleted: []string{"/a/b"}, Cleared: []string{"/a"}})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	same(t, operationsIn(t, name),
		`"delete","znode":"/a/b","cause":"leaseExpired","result":"success","lease":7}`,
		`"setData","znode":"/a","cause":"leaseExpired","result":"success","lease":7}`)
}
