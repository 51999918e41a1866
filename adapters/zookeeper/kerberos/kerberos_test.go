package kerberos

import (
	"encoding/asn1"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	service = "zookeeper/a.example"
	realm   = "EXAMPLE"
	aes     = etypeID.AES256_CTS_HMAC_SHA1_96
)

// keysOf writes a keytab in which each principal of the realm has a key made of a password, in one version.
func keysOf(t *testing.T, file, password string, version uint8, names ...string) *keytab.Keytab {
	t.Helper()
	kt := keytab.New()
	for _, name := range names {
		if err := kt.AddEntry(name, realm, password, time.Now(), version, aes); err != nil {
			t.Fatal(err)
		}
	}
	text, err := kt.Marshal()
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return kt
}

// caller is a client with a ticket, as a KDC would give it.
type caller struct {
	name, realm string
	claimed     string // realm in what the client says of itself; "" for the true one
	keys        *keytab.Keytab
	service     string
	version     int
	begins      time.Duration // of the ticket, from now
	ends        time.Duration
	clock       time.Duration // ahead of that of the server
	mutual      bool
	key         types.EncryptionKey
	sealed      types.EncryptedData // the authenticator
}

func (c *caller) token(t *testing.T) []byte {
	t.Helper()
	name, now := types.NewPrincipalName(1, c.name), time.Now().UTC()
	ticket, key, err := messages.NewTicket(name, c.realm, types.NewPrincipalName(1, c.service), realm, types.NewKrbFlags(), c.keys, aes, c.version,
		now.Add(c.begins), now.Add(c.begins), now.Add(c.ends), now.Add(c.ends))
	if err != nil {
		t.Fatal(err)
	}
	said, err := types.NewAuthenticator(c.realm, name)
	if err != nil {
		t.Fatal(err)
	}
	if c.claimed != "" {
		said.CRealm = c.claimed
	}
	said.CTime = said.CTime.Add(c.clock)
	said.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 24)}
	if c.mutual {
		binary.LittleEndian.PutUint32(said.Cksum.Checksum[20:], 2)
	}
	request, err := messages.NewAPReq(ticket, key, said)
	if err != nil {
		t.Fatal(err)
	}
	c.key, c.sealed = key, request.EncryptedAuthenticator
	body, err := request.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	kind, _ := asn1.Marshal(mechanism)
	token, err := asn1.Marshal(tagged(0, append(append(kind, 1, 0), body...)))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// last answers the server's offer, as the client wants to be called.
func (c *caller) last(t *testing.T, offer []byte, as string) []byte {
	t.Helper()
	var got gssapi.WrapToken
	if err := got.Unmarshal(offer, true); err != nil || string(got.Payload) != "\x01\x00\x00\x00" {
		t.Fatalf("offered %x, %v", offer, err)
	}
	if ok, err := got.Verify(c.key, keyusage.GSSAPI_ACCEPTOR_SEAL); !ok {
		t.Fatal(err)
	}
	token, err := gssapi.NewInitiatorWrapToken(append([]byte{1, 0, 0, 0}, as...), c.key)
	if err != nil {
		t.Fatal(err)
	}
	text, err := token.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// in logs the client in, and returns who it is or why it is refused.
func (c *caller) in(t *testing.T, s *Server, as string) string {
	t.Helper()
	e := s.Begin("127.0.0.1")
	answer, user, err := e.Step(c.token(t))
	if err == nil && c.mutual {
		c.checkProof(t, answer)
		answer, user, err = e.Step(nil)
	}
	if err == nil && user == "" {
		answer, user, err = e.Step(c.last(t, answer, as))
	}
	if err != nil {
		return err.Error()
	}
	if answer != nil { // clients of ZooKeeper wait for a null token
		t.Errorf("the last answer is %x", answer)
	}
	if _, _, err := e.Step(nil); err == nil {
		t.Error("the exchange goes on")
	}
	return user
}

func (c *caller) checkProof(t *testing.T, token []byte) {
	t.Helper()
	at := strings.Index(string(token), "\x02\x00\x6f")
	var reply messages.APRep
	if err := reply.Unmarshal(token[at+2:]); err != nil {
		t.Fatal(err)
	}
	text, err := crypto.DecryptEncPart(reply.EncPart, c.key, keyusage.AP_REP_ENCPART)
	if err != nil {
		t.Fatal(err)
	}
	var part messages.EncAPRepPart
	if err := part.Unmarshal(text); err != nil || time.Since(part.CTime).Abs() > time.Hour {
		t.Errorf("%+v, %v", part, err)
	}
}

// TestLogin has clients and what becomes of them: the name of the user, or a part of the line in the server's log.
func TestLogin(t *testing.T) {
	dir := t.TempDir()
	own := filepath.Join(dir, "own")
	keys := keysOf(t, own, "right", 3, service, "HTTP/a.example")
	wrong := keysOf(t, filepath.Join(dir, "wrong"), "wrong", 3, service)
	older := keysOf(t, filepath.Join(dir, "older"), "earlier", 2, service, "kafka/a.example")
	s, err := New(Config{Keytab: own, Principal: service}) // in any realm
	if err != nil {
		t.Fatal(err)
	}
	const name = "hbase/b.example"
	for what, test := range map[string]struct {
		client caller
		as     string
		want   string
	}{
		"a Java client":         {caller{}, name + "@EXAMPLE", name + "@EXAMPLE"},
		"it checks the server":  {caller{mutual: true}, "", name + "@EXAMPLE"},
		"its short name":        {caller{}, name, name + "@EXAMPLE"},
		"another realm":         {caller{realm: "OTHER"}, "", name + "@OTHER"},
		"it lies about that":    {caller{realm: "OTHER", claimed: realm}, "", name + "@OTHER"},
		"it acts for another":   {caller{}, "ann@EXAMPLE", `hbase/b.example@EXAMPLE may not act as "ann@EXAMPLE"`},
		"an ambiguous name":     {caller{name: "ann@EXAMPLE"}, "", "make it look like another one"},
		"a fast clock":          {caller{clock: 90 * time.Minute}, "", "the clocks of the client and of this server differ by 1h"},
		"a slow clock":          {caller{clock: -90 * time.Minute}, "", "the clocks of the client and of this server differ by 1h"},
		"an old ticket":         {caller{begins: -3 * time.Hour, ends: -90 * time.Minute}, "", "hbase/b.example@EXAMPLE: the ticket has ended 1h"},
		"a ticket of tomorrow":  {caller{begins: 24 * time.Hour, ends: 25 * time.Hour}, "", "the ticket begins in "},
		"a wrong keytab":        {caller{keys: wrong}, "", "the key of zookeeper/a.example@EXAMPLE in " + own + " is not the one that the KDC has"},
		"an old keytab":         {caller{keys: older, version: 2}, "", "version 2 of the key of zookeeper/a.example@EXAMPLE, and the newest in " + own + " is 3"},
		"a ticket of a service": {caller{keys: older, version: 2, service: "kafka/a.example"}, "", "the client has a ticket for version 2"},
	} {
		t.Run(what, func(t *testing.T) {
			c := test.client
			for field, value := range map[*string]string{&c.name: name, &c.realm: realm, &c.service: service} {
				if *field == "" {
					*field = value
				}
			}
			if c.keys == nil {
				c.keys = keys
			}
			if c.version == 0 {
				c.version = 3
			}
			if c.ends == 0 {
				c.ends = time.Hour
			}
			refused := strings.Contains(test.want, " ")
			if got := c.in(t, s, test.as); got != test.want && !(refused && strings.Contains(got, test.want)) {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

// TestOwnNames: the ticket names the key, unless the configuration does.
func TestOwnNames(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keytab")
	keys := keysOf(t, file, "right", 1, service, "zookeeper/alias.example")
	s, err := New(Config{Keytab: file, RemoveHost: true, RemoveRealm: true})
	if err != nil {
		t.Fatal(err)
	}
	c := &caller{name: "hbase/b.example", realm: realm, keys: keys, service: "zookeeper/alias.example", version: 1, ends: time.Hour}
	if got := c.in(t, s, ""); got != "hbase" {
		t.Error(got)
	}
	keysOf(t, file, "right", 1, service) // the file is read again
	if got := c.in(t, s, ""); !strings.Contains(got, `a ticket for "zookeeper/alias.example@EXAMPLE", and `+file+" has no key of it") {
		t.Error(got)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	c.service = service
	if got := c.in(t, s, ""); got != "hbase" {
		t.Errorf("while the file is away: %s", got)
	}
}

// TestReplay: who has recorded a login cannot use it.
func TestReplay(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keytab")
	c := &caller{name: "ann", realm: realm, keys: keysOf(t, file, "right", 1, service), service: service, version: 1, ends: time.Hour}
	s, err := New(Config{Keytab: file})
	if err != nil {
		t.Fatal(err)
	}
	token := c.token(t)
	if _, _, err := s.Begin("127.0.0.1").Step(token); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Begin("127.0.0.1").Step(token); err == nil || !strings.Contains(err.Error(), "shown this ticket") {
		t.Error(err)
	}
	reloaded, err := New(Config{Keytab: file})
	if err != nil {
		t.Fatal(err)
	}
	reloaded.Succeed(s)
	if _, _, err := reloaded.Begin("127.0.0.1").Step(token); err == nil || !strings.Contains(err.Error(), "shown this ticket") {
		t.Errorf("after a reload: %v", err)
	}
	now := time.Now()
	s.shown.again([32]byte{1}, now.Add(3*MaxSkew))
	if len(s.shown.seen) != 1 {
		t.Errorf("%d are remembered", len(s.shown.seen))
	}
}

// TestKeytabs has files with which a server does not start, and what it says.
func TestKeytabs(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "keytab")
	keysOf(t, file, "right", 1, "zookeeper/b.example", "HTTP/b.example")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"text": "not a keytab", "empty": "", "none": "\x05\x02\x00\x00\x00\x00", "cut": string(text[:40])} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ name, principal, rules, want string }{
		{"nowhere", "", "", "kerberos.keytab: open "},
		{"text", "", "", "is not a keytab"}, {"empty", "", "", "is not a keytab"}, {"cut", "", "", "is not a keytab"}, {"none", "", "", "has no keys"},
		{"keytab", "zookeeper/a.example@EXAMPLE", "", "has no key of zookeeper/a.example@EXAMPLE, but of HTTP/b.example@EXAMPLE, zookeeper/b.example@EXAMPLE"},
		{"keytab", "zookeeper/@EXAMPLE", "", `kerberos.principal: the principal "zookeeper/@EXAMPLE" is not of the form SERVICE/HOST@REALM`},
		{"keytab", "", "RULE:[1:$1](", `kerberos.auth_to_local: the rule "(" is neither DEFAULT nor of the form`},
		{"keytab", "", "RULE:[1:$1](a**)", `kerberos.auth_to_local: the rule "RULE:[1:$1](a**)" is wrong`},
	} {
		if _, err := New(Config{Keytab: filepath.Join(dir, test.name), Principal: test.principal, AuthToLocal: test.rules}); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// TestNames has rules, and the names that ZooKeeper makes with them.
func TestNames(t *testing.T) {
	for _, test := range []struct{ rules, principal, both, short string }{
		{"DEFAULT", "ann@EXAMPLE", "ann@EXAMPLE", "ann"},
		{"DEFAULT", "hbase/b@EXAMPLE", "hbase/b@EXAMPLE", "hbase"},
		{"DEFAULT", "hbase/b@OTHER", "hbase/b@OTHER", "hbase/b@OTHER"},
		{"DEFAULT", "a/b/c@EXAMPLE", "a/b/c@EXAMPLE", "a/b/c@EXAMPLE"},
		{"RULE:[1:$1] RULE:[2:$1] DEFAULT", "hbase/b@OTHER", "hbase/b@OTHER", "hbase"},
		{"RULE:[2:$1@$0](.*@OTHER)s/@.*// DEFAULT", "hbase/b@OTHER", "hbase/b@OTHER", "hbase"},
		{"RULE:[2:$1@$0]([rn]m@.*)s/.*/yarn/ DEFAULT", "nm/b@EXAMPLE", "yarn/b@EXAMPLE", "yarn"},
		{"RULE:[2:$1;$2](^hbase;.*$)s/;.*$//\nDEFAULT", "hbase/b@EXAMPLE", "hbase/b@EXAMPLE", "hbase"},
		{"RULE:[1:$1]s/a/b/g", "banana@EXAMPLE", "bbnbnb@EXAMPLE", "bbnbnb"},
		{"RULE:[1:$1]s/(n)a/$1o/", "banana@EXAMPLE", "banona@EXAMPLE", "banona"},
		{"RULE:[1:$1@$0]", "ann@EXAMPLE", "ann@EXAMPLE", "ann@EXAMPLE"},
	} {
		rules, err := parseRules(test.rules)
		if err != nil {
			t.Fatal(err)
		}
		who, err := parsePrincipal(test.principal)
		if err != nil {
			t.Fatal(err)
		}
		whole, short := naming{rules: rules, realm: realm}, naming{rules: rules, realm: realm, removeHost: true, removeRealm: true}
		if got := whole.id(who); got != test.both {
			t.Errorf("%s: %s is %s", test.rules, test.principal, got)
		}
		if got := short.id(who); got != test.short {
			t.Errorf("%s: %s is, in short, %s", test.rules, test.principal, got)
		}
	}
}

// TestNonsense: no token stops the server, and none logs anybody in.
func TestNonsense(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keytab")
	c := &caller{name: "ann", realm: realm, keys: keysOf(t, file, "right", 1, service), service: service, version: 1, ends: time.Hour}
	s, err := New(Config{Keytab: file})
	if err != nil {
		t.Fatal(err)
	}
	good := c.token(t)
	for i := range good {
		bad := append([]byte{}, good...)
		bad[i] ^= 0x41
		for _, token := range [][]byte{bad, good[:i]} {
			e := s.Begin("127.0.0.1")
			if answer, user, err := e.Step(token); user != "" || err == nil && len(answer) == 0 {
				t.Fatalf("%d: %x, %q, %v", i, answer, user, err)
			}
			if _, user, err := e.Step(token); user != "" || err == nil {
				t.Fatalf("%d: %q, %v", i, user, err)
			}
		}
	}
}

// A key opens a ticket of another version, if the keytab has none with the ticket's version.
func TestKeyVersions(t *testing.T) {
	type key struct {
		version  uint8
		password string
	}
	for what, test := range map[string]struct {
		keys []key
		want string
	}{
		"version 0":                 {[]key{{0, "right"}, {9, "wrong"}}, "ann@EXAMPLE"},
		"an older version":          {[]key{{1, "right"}}, "ann@EXAMPLE"},
		"the newest version":        {[]key{{1, "wrong"}, {7, "right"}, {2, "wrong"}}, "ann@EXAMPLE"},
		"the ticket's version wins": {[]key{{0, "wrong"}, {3, "right"}, {4, "wrong"}}, "ann@EXAMPLE"},
		"another key":               {[]key{{1, "wrong"}}, "a ticket for version 3 of the key"},
	} {
		dir, kt := t.TempDir(), keytab.New()
		for _, k := range test.keys {
			kt.Entries = append(kt.Entries, keysOf(t, filepath.Join(dir, "part"), k.password, k.version, service).Entries...)
		}
		text, err := kt.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(dir, "keytab")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := New(Config{Keytab: file})
		if err != nil {
			t.Fatal(err)
		}
		c := &caller{name: "ann", realm: realm, keys: keysOf(t, filepath.Join(dir, "kdc"), "right", 3, service), service: service, version: 3, ends: time.Hour}
		if got := c.in(t, s, ""); got != test.want && !(strings.Contains(test.want, " ") && strings.Contains(got, test.want)) {
			t.Errorf("%s: %s", what, got)
		}
	}
}
