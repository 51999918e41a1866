package sasl

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// Login is the client's side of one exchange.
type Login struct {
	User
	Service, Host string // as the server names itself
	proof         proof
}

// Respond answers the challenge of the server.
func (l *Login) Respond(challenge []byte) ([]byte, error) {
	said, err := directives(challenge)
	if err != nil || said["nonce"] == "" {
		return nil, fmt.Errorf("%w: the server does not offer DIGEST-MD5", ErrFailed)
	}
	l.proof = proof{
		secret: digest.SASLSecret(l.Name, said["realm"], l.Password), nonce: said["nonce"], cnonce: rand.Text(), count: "00000001",
		uri: l.Service + "/" + l.Host,
	}
	return fmt.Appendf(nil, `charset=utf-8,username=%s,realm=%s,nonce=%s,nc=%s,cnonce=%s,digest-uri=%s,response=%s,qop=auth`,
		quote(l.Name), quote(said["realm"]), quote(l.proof.nonce), l.proof.count, quote(l.proof.cnonce), quote(l.proof.uri),
		l.proof.of("AUTHENTICATE")), nil
}

// Check returns an error if the last answer of the server does not show that it knows the password.
func (l *Login) Check(answer []byte) error {
	if l.proof.nonce == "" || subtle.ConstantTimeCompare(answer, []byte("rspauth="+l.proof.of(""))) != 1 {
		return fmt.Errorf("%w: %w", ErrFailed, errors.New("the server does not know the password"))
	}
	return nil
}
