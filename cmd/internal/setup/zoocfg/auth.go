package zoocfg

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"

	"github.com/grove-coordination/grove/sdk/shared/digest"
)

const (
	superDigest     = "zookeeper.DigestAuthenticationProvider.superDigest"
	digestAlgorithm = "zookeeper.DigestAuthenticationProvider.digestAlg"
	x509Super       = "zookeeper.X509AuthenticationProvider.superUser"
	superUser       = "zookeeper.superUser"
	requireSASL     = "zookeeper.sessionRequireClientSASLAuth"
	requireAuth     = "zookeeper.enforce.auth.enabled"
	requiredSchemes = "zookeeper.enforce.auth.schemes"
	allowFailed     = "zookeeper.allowSaslFailedClients"
)

// auth is who may do everything, who can log in, and whether one has to.
func (t *translation) auth() error {
	if err := t.super(); err != nil {
		return err
	}
	t.providers()
	if err := t.required(); err != nil {
		return err
	}
	if err := t.saslUsers(); err != nil {
		return err
	}
	if failed, ok := t.truth(allowFailed); ok {
		t.set("sasl.allow_failed", failed, "allowSaslFailedClients")
	}
	return nil
}

// super is who may do everything: one user of each of the schemes digest and x509, and any number of the scheme sasl.
func (t *translation) super() error {
	algorithm, err := t.digest()
	if err != nil {
		return err
	}
	var super []string
	if e, ok := t.take(superDigest); ok {
		if isHash(e.value, algorithm) {
			super = append(super, "digest:"+e.value)
		} else {
			t.note(e, "left out: it is not USER:HASH with a %s hash, so no password fits", algorithm)
		}
	}
	if e, ok := t.take(x509Super); ok && e.value != "" {
		super = append(super, "x509:"+e.value)
	}
	for _, e := range t.entries {
		if e.name != superUser && !strings.HasPrefix(e.name, superUser+".") {
			continue
		}
		if last, _ := t.take(e.name); last == e && e.value != "" {
			super = append(super, "sasl:"+e.value)
		}
	}
	if len(super) > 0 {
		t.set("auth.super", super, "superDigest, superUser")
	}
	return nil
}

// digest is the hash function of passwords. ZooKeeper does not start with one that Java does not know.
func (t *translation) digest() (digest.Algorithm, error) {
	e, ok := t.take(digestAlgorithm)
	if !ok {
		return digest.Algorithm{}, nil
	}
	algorithm, err := digest.ParseAlgorithm(e.value)
	if err != nil {
		return algorithm, fmt.Errorf("%s: digestAlg: %q %w", e.where, e.value, err)
	}
	t.set("auth.digest", algorithm.String(), "digestAlg")
	return algorithm, nil
}

// isHash reports whether text is a user and the hash of the user and the password.
func isHash(text string, algorithm digest.Algorithm) bool {
	user, hash, _ := strings.Cut(text, ":")
	sum, err := base64.StdEncoding.Strict().DecodeString(hash)
	return user != "" && err == nil && len(sum) == algorithm.Size()
}

// builtinProvider matches the classes of ZooKeeper whose schemes Grove has.
var builtinProvider = regexp.MustCompile(`^org\.apache\.zookeeper\.server\.auth\.(Digest|IP|X509|SASL)AuthenticationProvider$`)

// providers notes each authProvider.N.
func (t *translation) providers() {
	for _, e := range t.entries {
		if !strings.HasPrefix(e.name, "zookeeper.authProvider.") {
			continue
		}
		text := "left out: Grove has no authentication plug-ins"
		if builtinProvider.MatchString(e.value) {
			text = "left out: digest, ip, x509 and SASL are always available"
		}
		t.note(e, "%s", text)
	}
}

// required is what clients must prove before they ask for anything.
func (t *translation) required() error {
	if sasl, ok := t.truth(requireSASL); ok && sasl {
		t.set("zookeeper.require", []string{"sasl"}, "sessionRequireClientSASLAuth")
		return nil
	}
	enforced, _ := t.truth(requireAuth)
	schemes, ok := t.take(requiredSchemes)
	if !enforced {
		if ok {
			t.note(schemes, "left out: enforce.auth.enabled is not true, so clients need no login")
		}
		return nil
	}
	if !ok {
		e, _ := t.get(requireAuth)
		return fmt.Errorf("%s: %s: ZooKeeper needs enforce.auth.schemes, too", e.where, e.key)
	}
	var known, others []string
	for scheme := range strings.SplitSeq(schemes.value, ",") {
		switch scheme = strings.TrimSpace(scheme); scheme {
		case "digest", "x509", "sasl":
			known = append(known, scheme)
		default:
			others = append(others, scheme)
		}
	}
	if len(known) == 0 {
		return fmt.Errorf("%s: %s: Grove can require only digest, x509 and sasl, so it would accept every client", schemes.where, schemes.key)
	}
	if len(others) > 0 {
		t.note(schemes, "%s left out: zookeeper.require can have only digest, x509 and sasl", strings.Join(others, ", "))
	}
	t.set("zookeeper.require", known, "enforce.auth.schemes")
	return nil
}
