package client

import (
	"bytes"
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// schemeSASL is the scheme of a Credential that is proved by SASL DIGEST-MD5 (RFC 2831), as ZooKeeper's clients do it. The
// password itself is not sent.
const schemeSASL = "sasl"

// saslURI is the service and the host that ZooKeeper's clients name. The host is not that of the server.
const saslURI = "zookeeper/zk-sasl-md5"

// Why a login fails that the server has not refused. The client does not try again.
var (
	errChallenge = fmt.Errorf("%w: the server does not offer SASL DIGEST-MD5", sdk.CodeAuthFailed)
	errServer    = fmt.Errorf("%w: the server does not know the password", sdk.CodeAuthFailed)
)

// logInSASL proves who the client is, on a connection that has its session and nothing else on its way.
func logInSASL(line *patient, frames *wire.Reader, secret []byte) error {
	user, password, ok := strings.Cut(string(secret), ":")
	if !ok {
		return fmt.Errorf("%w: the secret for SASL is not USER:PASSWORD", sdk.CodeAuthFailed)
	}
	challenge, err := stepSASL(line, frames, []byte{})
	if err != nil {
		return err
	}
	said := directives(string(challenge))
	if said["nonce"] == "" {
		return errChallenge
	}
	l := saslLogin{user: user, password: password, realm: said["realm"], nonce: said["nonce"], cnonce: rand.Text()}
	answer, err := stepSASL(line, frames, l.response())
	if errors.Is(err, sdk.CodeAuthRequired) { // ZooKeeper's answer to a failed login, where a login is required
		return fmt.Errorf("%w, and has refused this user or password", err)
	}
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(answer, []byte("rspauth="+l.proof(""))) != 1 {
		return errServer
	}
	return nil
}

// stepSASL sends a token and waits for the server's.
func stepSASL(line *patient, frames *wire.Reader, token []byte) ([]byte, error) {
	request, err := wire.AppendRequest(nil, wire.XidGrove, &sdk.Op{Kind: sdk.OpSASL, Data: token})
	if err != nil {
		return nil, err
	}
	if _, err := line.Write(request); err != nil {
		return nil, err
	}
	frame, err := frames.Next()
	if err != nil {
		return nil, err
	}
	h, body, err := wire.DecodeReplyHeader(frame)
	if err != nil {
		return nil, err
	}
	if h.Code != sdk.OK {
		return nil, fmt.Errorf("sasl: %w", h.Code)
	}
	var m sdk.Message
	err = wire.DecodeReply(h, sdk.OpSASL, body, &m)
	return bytes.Clone(m.Result.Data), err
}

// saslLogin is what both sides of one login calculate with.
type saslLogin struct{ user, password, realm, nonce, cnonce string }

func (l *saslLogin) response() []byte {
	return fmt.Appendf(nil, `charset=utf-8,username=%s,realm=%s,nonce=%s,nc=00000001,cnonce=%s,digest-uri="%s",maxbuf=65536,response=%s,qop=auth`,
		quoted(l.user), quoted(l.realm), quoted(l.nonce), quoted(l.cnonce), saslURI, l.proof("AUTHENTICATE"))
}

// proof is the response-value of RFC 2831: with the method AUTHENTICATE the client's, with none the server's.
func (l *saslLogin) proof(method string) string {
	secret := digest.SASLSecret(l.user, l.realm, l.password)
	session := hashed(string(secret[:]) + ":" + l.nonce + ":" + l.cnonce)
	return hashed(session + ":" + l.nonce + ":00000001:" + l.cnonce + ":auth:" + hashed(method+":"+saslURI))
}

func hashed(text string) string {
	sum := md5.Sum([]byte(text))
	return hex.EncodeToString(sum[:])
}

func quoted(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

// directives reads the NAME=VALUE pairs of a challenge. A value may be in quotes, in which a backslash takes the next
// character as it is.
func directives(text string) map[string]string {
	found := make(map[string]string)
	for text != "" {
		name, rest, _ := strings.Cut(text, "=")
		var value strings.Builder
		inQuotes, i := false, 0
	scan:
		for ; i < len(rest); i++ {
			switch c := rest[i]; {
			case c == '"':
				inQuotes = !inQuotes
			case c == '\\' && inQuotes && i+1 < len(rest):
				i++
				value.WriteByte(rest[i])
			case c == ',' && !inQuotes:
				break scan
			default:
				value.WriteByte(c)
			}
		}
		found[strings.ToLower(strings.Trim(name, ", \t\r\n"))] = strings.TrimSpace(value.String())
		text = strings.TrimPrefix(rest[i:], ",")
	}
	return found
}
