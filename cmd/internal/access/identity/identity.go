// Package identity finds identities that a server accepts in an ACL, as ZooKeeper does, although no client can have them.
// It starts no goroutine.
package identity

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// attribute matches one part of a certificate's subject, in the only spelling that a server gives to it.
const attribute = `((CN|C|L|ST|STREET|O|OU|UID|DC)=([^,=+<>#;"\\]|\\.)*|[0-9.]+=#[0-9a-f]+)`

var subject = regexp.MustCompile(`^` + attribute + `([,+]` + attribute + `)*$`)

// hashSizes lists the sizes in bytes of the hash functions that auth.digest can name.
var hashSizes = []int{16, 20, 28, 32, 48, 64}

// Check returns an error that shows the right form if no client can have the identity. The error never quotes a password.
func Check(id sdk.Identity) error {
	user, secret, hasSecret := strings.Cut(id.ID, ":")
	switch {
	case id.Scheme == "x509" && subject.MatchString("CN="+id.ID):
		return fmt.Errorf("%q matches no client: write the certificate's whole subject, such as %q", "x509:"+id.ID, "x509:CN="+id.ID)
	case id.Scheme == "x509" && !subject.MatchString(id.ID):
		return fmt.Errorf("%q matches no client: write the certificate's subject as in RFC 2253, such as x509:CN=alice,O=org", "x509:"+id.ID)
	case id.Scheme == sdk.SchemeDigest && !isHash(secret):
		return fmt.Errorf("the digest entry of %q matches no client: write digest:USER:HASH, with the hash that "+
			"'printf %%s USER:PASSWORD | openssl dgst -sha1 -binary | base64' prints, and not the password", user)
	case id.Scheme == "sasl" && hasSecret && (user == "" || secret == ""):
		return fmt.Errorf("the sasl entry of %q matches no client: write sasl:USER or sasl:PROVIDER:USER", user)
	}
	return nil
}

func isHash(text string) bool {
	sum, err := base64.StdEncoding.Strict().DecodeString(text)
	return err == nil && slices.Contains(hashSizes, len(sum))
}
