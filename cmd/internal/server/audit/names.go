package audit

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// The limits of the claimed names in a line. A client chooses those, and each of its lines repeats them.
const (
	maxClaim  = 256 // bytes of one
	maxClaims = 8
)

// namer writes the identities of clients.
type namer struct {
	key       string // of the tags
	algorithm digest.Algorithm
}

// UseKey makes the log compute its tags with the key in a file, so that they stay the same after a restart. It creates a
// missing file. After an error the log has a key that lasts as long as the process. It must be called before Add.
func (l *Log) UseKey(file string, algorithm digest.Algorithm) error {
	l.namer.algorithm = algorithm
	key, err := os.ReadFile(file)
	if len(key) >= len(l.namer.key) {
		l.namer.key = string(key)
		return nil
	}
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	return disk.WriteFile(file, l.namer.key)
}

func newNamer() namer { return namer{key: rand.Text() + "\n"} }

// client returns the verified users of a client, its verified address, and what it only claims to be.
func (n namer) client(a *core.Audited) (users, address, claims string) {
	var verified, claimed []string
	for _, id := range a.Who {
		switch {
		case id.Scheme == sdk.Anyone.Scheme, id.Scheme == sdk.SchemeCredential:
		case slices.Contains(a.Claimed, id):
			if len(claimed) < maxClaims {
				claimed = append(claimed, n.claim(id))
			} else {
				claimed = append(claimed[:maxClaims], "…")
			}
		case id.Scheme == "ip":
			address = id.ID
		default:
			verified = append(verified, name(id.Shown()))
		}
	}
	return strings.Join(verified, ","), address, strings.Join(claimed, ",")
}

// credentials returns the public names of the passwords, tokens and links with which a client has logged in to accounts.
func credentials(who []sdk.Identity) string {
	var names []string
	for _, id := range who {
		if id.Scheme == sdk.SchemeCredential {
			names = append(names, escapeCommas(id.ID))
		}
	}
	return strings.Join(names, ",")
}

// claim returns an unverified name. A digest login gets a tag, which is equal for equal passwords. The tag depends on
// a key, so a reader of the log cannot test passwords with it.
func (n namer) claim(id sdk.Identity) string {
	shown, tag := id.Shown(), ""
	if id.Scheme == sdk.SchemeDigest {
		sum := hmac.New(sha256.New, []byte(n.key))
		sum.Write([]byte(id.ID))
		tag = fmt.Sprintf("#%x", sum.Sum(nil)[:8])
		if n.algorithm.Identity([]byte(shown.ID)) == id || access.IsToken(shown.ID) { // without a colon, the name is all of the secret
			shown.ID = ""
		}
	}
	text := name(shown)
	if len(text) > maxClaim {
		text = strings.ToValidUTF8(text[:maxClaim], "") + "…"
	}
	return text + tag
}

// name returns an identity as an element of a list.
func name(id sdk.Identity) string {
	if id.ID == "" {
		return escapeCommas(id.Scheme)
	}
	return escapeCommas(id.Scheme + ":" + id.ID)
}

// comma matches a comma, and the name of an attribute if one follows, as in the subject of a certificate.
var comma = regexp.MustCompile(`,([A-Za-z0-9.]+=)?`)

// escapeCommas replaces each comma after which a reader could take the rest of a name for another name.
func escapeCommas(text string) string {
	if !strings.Contains(text, ",") {
		return text
	}
	return comma.ReplaceAllStringFunc(text, func(match string) string {
		if match == "," {
			return "%2C"
		}
		return match
	})
}

// acl returns an ACL without passwords and their hashes.
func acl(list []sdk.ACL) string {
	entries := make([]string, len(list))
	for i, entry := range list {
		entries[i] = escapeCommas(entry.Scheme+":"+maskedID(entry.Identity)) + ":" + permissions(entry.Perms)
	}
	return strings.Join(entries, ",")
}

// maskedID returns what the log shows of the id in an ACL. People write passwords where the server ignores or refuses them,
// as in auth:USER:PASSWORD, so only a scheme whose ids are no secret has them in full.
func maskedID(id sdk.Identity) string {
	switch id.Scheme {
	case "world", "ip", "x509", sdk.SchemeFrontend:
		return id.ID
	}
	user, _, more := strings.Cut(id.ID, ":")
	switch {
	case more:
		return user + ":x"
	case id.ID == "" || id.Scheme == "sasl":
		return id.ID
	}
	return "x"
}

func permissions(p sdk.Perm) string {
	var text strings.Builder
	for _, one := range []struct {
		perm   sdk.Perm
		letter byte
	}{{sdk.PermCreate, 'c'}, {sdk.PermDelete, 'd'}, {sdk.PermRead, 'r'}, {sdk.PermWrite, 'w'}, {sdk.PermAdmin, 'a'}} {
		if p&one.perm != 0 {
			text.WriteByte(one.letter)
		}
	}
	return text.String()
}
