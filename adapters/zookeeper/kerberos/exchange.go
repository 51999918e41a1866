package kerberos

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
)

// Exchange is one login. It serves once, whatever comes of it.
type Exchange struct {
	server  *Server
	address string // of the client
	client  principal
	key     types.EncryptionKey // of what both sides sign
	number  uint64              // of the next token that the server signs
	step    func(*Exchange, []byte) ([]byte, string, error)
}

// Begin starts the login of a client with this IP address.
func (s *Server) Begin(address string) *Exchange {
	return &Exchange{server: s, address: address, step: (*Exchange).accept}
}

// Step takes the client's next token and gives the answer to it. user is the name of the client when it has proved it, and
// "" until then. Every error is a sasl.ErrFailed and ends the exchange.
func (e *Exchange) Step(token []byte) (answer []byte, user string, err error) {
	defer func() {
		if fault := recover(); fault != nil { // gokrb5 trusts some lengths and lists in what a client sends
			answer, user, err = nil, "", fmt.Errorf("%w: the token of the client is malformed: %v", sasl.ErrFailed, fault)
		}
	}()
	step := e.step
	e.step = (*Exchange).over
	if answer, user, err = step(e, token); err != nil {
		return nil, "", fmt.Errorf("%w: %w", sasl.ErrFailed, err)
	}
	return answer, user, nil
}

// accept checks the ticket of the client.
func (e *Exchange) accept(token []byte) ([]byte, string, error) {
	request, err := parseRequest(token)
	if err != nil {
		return nil, "", err
	}
	if err := e.verify(request); err != nil {
		return nil, "", err
	}
	sum := request.Authenticator.Cksum
	if sum.CksumType != chksumtype.GSSAPI || len(sum.Checksum) < 24 {
		return nil, "", errors.New("the client did not say what it expects of the connection")
	}
	e.number = uint64(request.Authenticator.SeqNumber)
	const mutual = 2 // GSS_C_MUTUAL_FLAG
	if binary.LittleEndian.Uint32(sum.Checksum[20:])&mutual == 0 {
		return e.offer(nil)
	}
	answer, err := prove(request)
	e.step = (*Exchange).offer
	return answer, "", err
}

// verify finds out who the client is, or why it has not proved it.
func (e *Exchange) verify(request *messages.APReq) error {
	s, keys := e.server, e.server.keys()
	key, exact := s.keyFor(keys, &request.Ticket)
	if len(key.Entries) == 0 {
		return s.lacks(keys, &request.Ticket)
	}
	var whose *types.PrincipalName
	if len(s.principal.parts) > 0 {
		name := s.principal.name()
		whose = &name
	}
	if ok, err := request.Verify(key, MaxSkew, types.HostAddressFromNetIP(net.ParseIP(e.address)), whose); err != nil || !ok {
		if !exact && len(request.Ticket.DecryptedEncPart.Key.KeyValue) == 0 {
			return s.lacks(keys, &request.Ticket)
		}
		return s.explain(request, err)
	}
	// The realm in the authenticator is what the client says. That in the ticket is what the KDC says.
	e.client = principal{request.Ticket.DecryptedEncPart.CName.NameString, request.Ticket.DecryptedEncPart.CRealm}
	if !e.client.plain() {
		return fmt.Errorf("the principal %q has signs that could make it look like another one", e.client)
	}
	if s.shown.again(sha256.Sum256(request.EncryptedAuthenticator.Cipher), time.Now()) {
		return fmt.Errorf("%s: %w", e.client, errReplayed)
	}
	e.key = request.Ticket.DecryptedEncPart.Key
	if len(request.Authenticator.SubKey.KeyValue) > 0 {
		e.key = request.Authenticator.SubKey
	}
	return signs(e.key)
}

// offer tells the client that there is no security layer.
func (e *Exchange) offer(token []byte) ([]byte, string, error) {
	if len(token) > 0 {
		return nil, "", errors.New("the client sent a token where it has nothing to say")
	}
	answer, err := sign(e.key, e.number, []byte{noLayer, 0, 0, 0})
	e.step = (*Exchange).finish
	return answer, "", err
}

// finish takes the client's choice, and the name as which it wants to act.
func (e *Exchange) finish(token []byte) ([]byte, string, error) {
	choice, err := signed(e.key, token)
	switch {
	case err != nil:
		return nil, "", fmt.Errorf("%s: %w", e.client, err)
	case len(choice) < 4 || choice[0] != noLayer:
		return nil, "", fmt.Errorf("%s: the client wants to sign or encrypt the connection by SASL; use TLS", e.client)
	}
	id := e.server.naming.id(e.client)
	switch as := string(choice[4:]); as {
	case "", id, e.client.String(), e.client.parts[0], e.client.String()[:len(e.client.String())-len(e.client.realm)-1]:
		return nil, id, nil
	default:
		return nil, "", fmt.Errorf("%s may not act as %q", e.client, as)
	}
}

func (e *Exchange) over([]byte) ([]byte, string, error) {
	return nil, "", errors.New("the login is already over")
}
