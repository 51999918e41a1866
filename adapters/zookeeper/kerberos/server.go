package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// MaxSkew is how much the clocks of a client and of the server may differ, as everywhere with Kerberos.
const MaxSkew = 5 * time.Minute

// Config says which keys the server has, and how it names its clients.
type Config struct {
	Keytab      string // file with the keys of the server
	Principal   string // of the server, SERVICE/HOST@REALM or SERVICE/HOST; "" accepts tickets for every one in the keytab
	AuthToLocal string // rules for names, as ZooKeeper's security.auth_to_local; "" for DEFAULT
	RemoveHost  bool   // the name of a user does not have the second part of the principal
	RemoveRealm bool   // nor its realm
}

// Server has the keys, and remembers the tickets that clients have shown.
type Server struct {
	cfg       Config
	principal principal // whose key is used; without parts: that of the ticket
	naming    naming
	shown     *replays

	mu   sync.Mutex     // guards last
	last *keytab.Keytab // that could be read
}

// New reads the keytab. The error names the key of Grove's configuration and the cause, such as a principal without a key.
func New(cfg Config) (*Server, error) {
	s := &Server{cfg: cfg, shown: new(replays)}
	rules, err := parseRules(cmp.Or(cfg.AuthToLocal, "DEFAULT"))
	if err != nil {
		return nil, fmt.Errorf("kerberos.auth_to_local: %w", err)
	}
	if cfg.Principal != "" {
		if s.principal, err = parsePrincipal(cfg.Principal); err != nil {
			return nil, fmt.Errorf("kerberos.principal: %w", err)
		}
	}
	if s.last, err = s.read(); err != nil {
		return nil, fmt.Errorf("kerberos.keytab: %w", err)
	}
	realm := cmp.Or(s.principal.realm, s.last.Entries[0].Principal.Realm)
	s.naming = naming{rules: rules, realm: realm, removeHost: cfg.RemoveHost, removeRealm: cfg.RemoveRealm}
	return s, nil
}

// Succeed makes s refuse the replay of a login that old has seen. It must be called before s is used. old may be nil.
func (s *Server) Succeed(old *Server) {
	if old != nil {
		s.shown = old.shown
	}
}

// keys are those of the keytab now. While the file cannot be read, as when it is being replaced, they are those of before.
func (s *Server) keys() *keytab.Keytab {
	now, err := s.read()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.last = now
	}
	return s.last
}

// read returns the usable keys of the keytab; without an error there is at least one.
func (s *Server) read() (kt *keytab.Keytab, err error) {
	defer func() {
		if fault := recover(); fault != nil { // gokrb5 does not check all lengths in the file
			kt, err = nil, fmt.Errorf("%s is not a keytab: %v", s.cfg.Keytab, fault)
		}
	}()
	text, err := os.ReadFile(s.cfg.Keytab)
	if err != nil {
		return nil, err
	}
	kt = keytab.New()
	if len(text) < 6 || kt.Unmarshal(text) != nil { // its errors quote the file
		return nil, fmt.Errorf("%s is not a keytab", s.cfg.Keytab)
	}
	var others []string
	kept := kt.Entries[:0]
	for _, entry := range kt.Entries {
		owner := principal{entry.Principal.Components, entry.Principal.Realm}
		switch {
		case len(owner.parts) == 0:
		case len(s.principal.parts) > 0 && !s.principal.covers(owner):
			others = append(others, owner.String())
		default:
			kept = append(kept, entry)
		}
	}
	kt.Entries = kept
	switch {
	case len(kept) > 0:
		return kt, nil
	case len(others) == 0:
		return nil, fmt.Errorf("%s has no keys", s.cfg.Keytab)
	}
	slices.Sort(others)
	return nil, fmt.Errorf("%s has no key of %s, but of %s", s.cfg.Keytab, s.principal, strings.Join(slices.Compact(others), ", "))
}

// principal is a name of Kerberos: PART/PART@REALM.
type principal struct {
	parts []string
	realm string
}

func parsePrincipal(text string) (principal, error) {
	name, realm, _ := strings.Cut(text, "@")
	p := principal{strings.Split(name, "/"), realm}
	if strings.Contains(text, "@") != (realm != "") || !p.plain() {
		return p, fmt.Errorf("the principal %q is not of the form SERVICE/HOST@REALM", text)
	}
	return p, nil
}

// String is the principal as text. It is unambiguous only for a plain one.
func (p principal) String() string {
	if p.realm == "" {
		return strings.Join(p.parts, "/")
	}
	return strings.Join(p.parts, "/") + "@" + p.realm
}

// plain reports whether no other principal has the same text.
func (p principal) plain() bool {
	odd := func(part string) bool { return part == "" || strings.ContainsAny(part, "/@\\\x00") }
	return len(p.parts) > 0 && !slices.ContainsFunc(p.parts, odd) && (p.realm == "" || !odd(p.realm))
}

func (p principal) equal(q principal) bool {
	return p.realm == q.realm && slices.Equal(p.parts, q.parts)
}

// covers reports whether q is p, or p in some realm when p has none.
func (p principal) covers(q principal) bool {
	return slices.Equal(p.parts, q.parts) && (p.realm == "" || p.realm == q.realm)
}

func (p principal) name() types.PrincipalName {
	return types.PrincipalName{NameType: 1, NameString: p.parts}
}

var errReplayed = errors.New("somebody has shown this ticket with the same time stamp before")
