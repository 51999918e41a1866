package plugin

import (
	"bufio"
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// A signerRequest asks for a signature or, without Leaf, for the current certificate chain. Each request and each reply is
// a line of JSON. Plugin binaries depend on this format.
type signerRequest struct {
	Leaf    []byte      `json:"leaf,omitempty"` // SHA-256 of the certificate that the handshake uses
	Message []byte      `json:"message,omitempty"`
	Hash    crypto.Hash `json:"hash,omitempty"` // 0 for Ed25519
	PSS     bool        `json:"pss,omitempty"`
	Relay   bool        `json:"relay,omitempty"` // asks for a relay instead; see relays
}

type signerReply struct {
	Chain     [][]byte `json:"chain,omitempty"`
	Signature []byte   `json:"signature,omitempty"`
	Error     string   `json:"error,omitempty"`
	Relays    bool     `json:"relays,omitempty"` // the host knows Relay; a plugin may insist on this field
}

// A signer signs the TLS handshakes of a plugin in the host, so that the plugin needs no private key.
type signer struct {
	load              func() *tls.Certificate
	current, previous *tls.Certificate // a handshake may have begun before a renewal
}

// serveSigner answers one request at a time, until conn ends or a request is malformed. Then it closes conn.
func serveSigner(conn io.ReadWriteCloser, load func() *tls.Certificate, log *slog.Logger) {
	defer conn.Close()
	s, relays, replies := signer{load: load}, newRelays(load, log), json.NewEncoder(conn)
	requests := &socketReader{conn: conn}
	defer requests.closeSockets()
	for lines := bufio.NewScanner(requests); lines.Scan(); {
		var request signerRequest
		if json.Unmarshal(lines.Bytes(), &request) != nil {
			return
		}
		var reply signerReply
		if !request.Relay {
			reply = s.answer(request)
		} else if err := relays.start(requests.sockets); err != nil {
			reply.Error = err.Error()
		}
		requests.closeSockets()
		if replies.Encode(reply) != nil {
			return
		}
	}
}

func (s *signer) answer(request signerRequest) signerReply {
	if request.Leaf == nil {
		if next := s.load(); !hasLeaf(s.current, leafSum(next.Certificate)) {
			s.current, s.previous = next, s.current
		} else {
			s.current = next // the rest of the chain may have changed
		}
		return signerReply{Chain: s.current.Certificate, Relays: true}
	}
	signature, err := s.sign(request)
	if err != nil {
		return signerReply{Error: err.Error()}
	}
	return signerReply{Signature: signature}
}

func (s *signer) sign(request signerRequest) ([]byte, error) {
	certificate := s.current
	if hasLeaf(s.previous, request.Leaf) {
		certificate = s.previous
	}
	if !hasLeaf(certificate, request.Leaf) {
		return nil, errors.New("the certificate was replaced during the handshake")
	}
	key, ok := certificate.PrivateKey.(crypto.Signer)
	if !ok || !isServerHandshake(request.Message) || !hashFits(key, request.Hash) {
		return nil, errors.New("the member signs only the handshake of a TLS server")
	}
	var options crypto.SignerOpts = request.Hash
	if request.PSS {
		options = &rsa.PSSOptions{Hash: request.Hash, SaltLength: rsa.PSSSaltLengthEqualsHash}
	}
	return crypto.SignMessage(key, rand.Reader, request.Message, options)
}

// hashFits reports whether TLS uses the hash with the key. Without a hash, RSA and ECDSA would sign a digest of anything.
func hashFits(key crypto.Signer, hash crypto.Hash) bool {
	if _, ok := key.Public().(ed25519.PublicKey); ok {
		return hash == 0
	}
	return slices.Contains([]crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512}, hash)
}

// isServerHandshake reports whether a message is what a server signs in TLS 1.3 (RFC 8446, 4.4.3) or TLS 1.2 (RFC 8422,
// 5.4). A client's signature would let the plugin log in to other members, which often trust the same certificate.
func isServerHandshake(message []byte) bool {
	if bytes.HasPrefix(message, []byte(strings.Repeat(" ", 64)+"TLS 1.3, server CertificateVerify\x00")) {
		return true
	}
	const randoms, header, namedCurve, maxPoint = 64, 68, 3, 133
	point := len(message) - header
	return point > 0 && point <= maxPoint && message[randoms] == namedCurve && int(message[header-1]) == point
}

func hasLeaf(certificate *tls.Certificate, sum []byte) bool {
	return certificate != nil && bytes.Equal(leafSum(certificate.Certificate), sum)
}

func leafSum(chain [][]byte) []byte {
	sum := sha256.Sum256(chain[0])
	return sum[:]
}

// A signerClient is the plugin's connection to the host's signer.
type signerClient struct {
	mu       sync.Mutex // guards the connection from a request until its reply
	requests *json.Encoder
	replies  *json.Decoder
}

func newSignerClient(conn io.ReadWriter) *signerClient {
	return &signerClient{requests: json.NewEncoder(conn), replies: json.NewDecoder(conn)}
}

func (c *signerClient) call(request signerRequest) (reply signerReply, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err = c.requests.Encode(request); err == nil {
		err = c.replies.Decode(&reply)
	}
	if err == nil && reply.Error != "" {
		err = errors.New(reply.Error)
	}
	return reply, err
}

// certificate implements tls.Config.GetCertificate. It asks for each handshake, so a renewal takes effect at once.
func (c *signerClient) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	reply, err := c.call(signerRequest{})
	if err != nil {
		return nil, fmt.Errorf("get the member's certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(reply.Chain[0])
	if err != nil {
		return nil, err
	}
	key := remoteKey{client: c, public: leaf.PublicKey, leaf: leafSum(reply.Chain)}
	return &tls.Certificate{Certificate: reply.Chain, Leaf: leaf, PrivateKey: key}, nil
}

// A remoteKey stands for a private key in the host.
type remoteKey struct {
	client *signerClient
	public crypto.PublicKey
	leaf   []byte
}

// Public implements crypto.Signer.
func (k remoteKey) Public() crypto.PublicKey { return k.public }

// Sign implements crypto.Signer. It fails, because the host must see the message. Package tls calls SignMessage instead.
func (remoteKey) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

// SignMessage implements crypto.MessageSigner.
func (k remoteKey) SignMessage(_ io.Reader, message []byte, options crypto.SignerOpts) ([]byte, error) {
	_, pss := options.(*rsa.PSSOptions)
	reply, err := k.client.call(signerRequest{Leaf: k.leaf, Message: message, Hash: options.HashFunc(), PSS: pss})
	return reply.Signature, err
}
