package doctor

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
)

// minValidity is the remaining life of a certificate below which the doctor warns.
const minValidity = 30 * 24 * time.Hour

// Certificate describes the certificate of a setting that ends first.
type Certificate struct {
	Setting   string    `json:"setting"` // the key that names the file, such as tls.certificate
	Subject   string    `json:"subject"`
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// Chain describes the certificate of a chain that ends first. The chain must not be empty.
func Chain(setting string, chain []*x509.Certificate) Certificate {
	c := slices.MinFunc(chain, byEnd)
	return Certificate{setting, c.Subject.String(), chain[0].NotBefore, c.NotAfter}
}

// KeyPair is Chain for a loaded certificate with its key.
func KeyPair(setting string, pair *tls.Certificate) (Certificate, error) {
	chain, err := x509.ParseCertificates(bytes.Join(pair.Certificate, nil))
	if err != nil {
		return Certificate{}, err
	}
	return Chain(setting, chain), nil
}

// Authorities describes the authority of a file that ends next. It skips one that the file also has in a renewed form. It
// skips those that have ended unless all have, because bundles keep old authorities. The list must not be empty.
func Authorities(setting string, list []*x509.Certificate, now time.Time) Certificate {
	current := slices.DeleteFunc(slices.Clone(list), func(c *x509.Certificate) bool {
		return now.After(c.NotAfter) || slices.ContainsFunc(list, func(other *x509.Certificate) bool { return renews(other, c) })
	})
	next := slices.MaxFunc(list, byEnd)
	if len(current) > 0 {
		next = slices.MinFunc(current, byEnd)
	}
	return Chain(setting, []*x509.Certificate{next})
}

func byEnd(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// renews reports whether a certificate has the name and the key of an old one, and ends later.
func renews(c, old *x509.Certificate) bool {
	return c.NotAfter.After(old.NotAfter) && bytes.Equal(c.RawSubject, old.RawSubject) &&
		bytes.Equal(c.RawSubjectPublicKeyInfo, old.RawSubjectPublicKeyInfo)
}

// CheckServed checks the chain that a server has presented to a client.
func CheckServed(found *Findings, server string, chain []*x509.Certificate) {
	checkValidity(found, "", Chain(server, chain), time.Now())
	found.okIfNone("certificates", "no certificate of %s expires soon", server)
}

// ownSetting names the certificate of the command that runs the checks.
const ownSetting = "--tls-cert"

// CheckOwn checks the certificate with which the command logs in. It says nothing about one that does not end soon.
func CheckOwn(found *Findings, pair *tls.Certificate) error {
	own, err := KeyPair(ownSetting, pair)
	if err == nil {
		checkValidity(found, "", own, time.Now())
	}
	return err
}

// checkMemberCertificates checks the certificates of each member by its own clock. It says nothing about a cluster without
// TLS.
func checkMemberCertificates(found *Findings, probes []Probe) {
	var first time.Time
	for i := range probes {
		p := &probes[i]
		for _, c := range p.Certificates {
			checkValidity(found, p.ID+": ", c, p.Time)
			if first.IsZero() || c.NotAfter.Before(first) {
				first = c.NotAfter
			}
		}
	}
	checkClientCertificates(found, probes)
	if !first.IsZero() {
		found.okIfNone("certificates", "the next certificate expires on %s", first.Format(time.DateOnly))
	}
}

// checkClientCertificates warns once of each expiring client certificate, however many members have seen it in use.
func checkClientCertificates(found *Findings, probes []Probe) {
	const help = "give the client a new certificate, and let it reconnect; the warning ends at most 25 hours later"
	var all []expiry
	for i := range probes {
		for _, c := range probes[i].ClientCertificates {
			name := "a client's certificate"
			if c.Subject != "" {
				name = fmt.Sprintf("the client certificate %q", c.Subject)
			}
			all = append(all, expiry{name, c.Expires.Sub(probes[i].Time)})
		}
	}
	if more := warnOfExpiries(found, "certificates", help, all); more > 0 {
		found.warn("certificates", help, "more client certificates in use expire soon: at least %d", more)
	}
}

// checkValidity reports a certificate that is not valid now, or ends soon. The text begins with prefix.
func checkValidity(found *Findings, prefix string, c Certificate, now time.Time) {
	help := "renew it; the server reads the new files by itself"
	switch {
	case strings.HasSuffix(c.Setting, "_ca"):
		help = "this lasts until a new CA has replaced the old CA in that file, see 'grove manual security'"
	case c.Setting == ownSetting:
		help = "get a new certificate, for example from 'grove init renew'"
	}
	what := prefix + c.Setting + ": the certificate"
	if c.Subject != "" {
		what += " of " + c.Subject
	}
	switch left := c.NotAfter.Sub(now); {
	case left < 0:
		found.fail("certificates", help, "%s expired on %s", what, c.NotAfter.Format(time.DateOnly))
	case now.Before(c.NotBefore):
		found.fail("certificates", "check the clock", "%s is not valid before %s", what, c.NotBefore.Format(time.DateOnly))
	case left < minValidity:
		found.warn("certificates", help, "%s expires in %s", what, span(left))
	}
}

// span returns a duration in whole days, hours or minutes.
func span(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	}
	return fmt.Sprintf("%d min", max(d, 0)/time.Minute)
}
