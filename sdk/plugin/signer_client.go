package plugin

import (
	"crypto"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
)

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
