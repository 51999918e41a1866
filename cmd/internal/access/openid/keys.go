package openid

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// maxKeys bounds the signatures that the server computes for one token.
const maxKeys = 100

// keySet holds the public keys of a provider. It does not change.
type keySet struct {
	text string // from which they were parsed
	keys []jose.JSONWebKey
}

var errUnknownKey = errors.New("none of the provider's keys has signed it")

// check returns the payload of a token that one of the keys has signed. s may be nil.
func (s *keySet) check(token *jose.JSONWebSignature) ([]byte, error) {
	if s == nil {
		return nil, errUnknownKey
	}
	id, failure := token.Signatures[0].Header.KeyID, errUnknownKey
	for _, key := range s.keys {
		if id != "" && key.KeyID != "" && id != key.KeyID {
			continue
		}
		if payload, err := token.Verify(key.Key); err == nil {
			return payload, nil
		}
		if id != "" && id == key.KeyID {
			failure = errors.New("its signature is wrong")
		}
	}
	return nil, failure
}

// readKeys reads the file of keys_file.
func readKeys(file string) (*keySet, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("keys_file: %w", err)
	}
	keys, err := parseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("keys_file: %s %w", file, err)
	}
	return keys, nil
}

// parseKeys parses a JSON Web Key Set, or public keys in PEM. It skips the keys that cannot check a signature.
func parseKeys(text string) (*keySet, error) {
	set := &keySet{text: text}
	var list struct{ Keys []json.RawMessage }
	if json.Unmarshal([]byte(text), &list) == nil {
		for _, item := range list.Keys {
			var key jose.JSONWebKey
			if key.UnmarshalJSON(item) == nil && key.IsPublic() && key.Use != "enc" {
				set.keys = append(set.keys, key)
			}
		}
	}
	for block, rest := pem.Decode([]byte(strings.TrimSpace(text))); block != nil; block, rest = pem.Decode(rest) {
		if key, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
			set.keys = append(set.keys, jose.JSONWebKey{Key: key})
		}
	}
	switch {
	case len(set.keys) == 0:
		return nil, errors.New("has no public key, as a JSON Web Key Set or in PEM")
	case len(set.keys) > maxKeys:
		return nil, fmt.Errorf("has %d keys, and the limit is %d", len(set.keys), maxKeys)
	}
	return set, nil
}
