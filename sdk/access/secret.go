package access

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/bcrypt"

	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// Password is what a cluster stores of a password.
type Password struct {
	Hash string `json:"hash"`           // Argon2id, in the PHC string format; for an account with a KeyName also bcrypt
	SASL []byte `json:"sasl,omitempty"` // the secret of DIGEST-MD5, which is enough to log in with that mechanism
}

// MaxPassword is the length of the longest password, in bytes.
const MaxPassword = 1024

// The cost of a hash: OWASP's minimum for Argon2id, in the form that needs the least memory.
const (
	hashKiB    = 7168
	hashPasses = 5
	hashPrefix = "$argon2id$v=19$m=7168,t=5,p=1$"
	saltBytes  = 16
	keyBytes   = 32
)

// HashPassword returns the hash of a user's password, which takes about 20 ms and 7 MiB. With sasl the password also works
// with ZooKeeper's DIGEST-MD5, which needs a fast hash.
func HashPassword(user, password string, sasl bool) (*Password, error) {
	if err := CheckPassword(password); err != nil {
		return nil, err
	}
	if sasl && user == "" {
		return nil, errors.New("a password for SASL needs the name of its account")
	}
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	encode := base64.RawStdEncoding.EncodeToString
	p := &Password{Hash: hashPrefix + encode(salt) + "$" + encode(derive(password, salt))}
	if sasl {
		sum := digest.SASLSecret(user, "zk-sasl-md5", password)
		p.SASL = sum[:]
	}
	return p, nil
}

// CheckPassword returns an error for a text that cannot be a password.
func CheckPassword(password string) error {
	switch {
	case password == "":
		return errors.New("the password is empty")
	case len(password) > MaxPassword:
		return fmt.Errorf("the password has %d bytes, and the limit is %d", len(password), MaxPassword)
	case IsToken(password):
		return errors.New("the password has the form of a token")
	}
	return nil
}

func derive(password string, salt []byte) []byte {
	return argon2.IDKey([]byte(password), salt, hashPasses, hashKiB, 1, keyBytes)
}

// Valid reports whether the password has the form that HashPassword gives it.
func (p *Password) Valid() bool {
	_, _, ok := p.split()
	return ok && (len(p.SASL) == 0 || len(p.SASL) == md5.Size)
}

// MaxBcryptCost limits the cost of a bcrypt hash, and so the time of a login to about a second.
const MaxBcryptCost = 14

// IsBcrypt reports whether the password is a bcrypt hash of at most MaxBcryptCost, as etcd stores it.
func (p *Password) IsBcrypt() bool {
	cost, err := bcrypt.Cost([]byte(p.Hash))
	return err == nil && cost <= MaxBcryptCost && len(p.Hash) == 60 && escape(p.Hash, "") == p.Hash && p.SASL == nil
}

// Matches reports whether the hash is that of a password. It takes as long as making the hash.
func (p *Password) Matches(password string) bool {
	if p.IsBcrypt() {
		return bcrypt.CompareHashAndPassword([]byte(p.Hash), []byte(password)) == nil
	}
	salt, key, ok := p.split()
	return ok && subtle.ConstantTimeCompare(derive(password, salt), key) == 1
}

func (p *Password) split() (salt, key []byte, ok bool) {
	rest, ok := strings.CutPrefix(p.Hash, hashPrefix)
	saltText, keyText, _ := strings.Cut(rest, "$")
	salt, saltErr := base64.RawStdEncoding.DecodeString(saltText)
	key, keyErr := base64.RawStdEncoding.DecodeString(keyText)
	return salt, key, ok && saltErr == nil && keyErr == nil && len(salt) == saltBytes && len(key) == keyBytes &&
		!strings.ContainsAny(rest, "\r\n")
}

const (
	tokenPrefix = "grove_"
	tokenBytes  = 32
)

// NewToken returns a random token, and its hash for Request.TokenHash. Only the caller ever has the token.
func NewToken() (token string, hash []byte) {
	random := make([]byte, tokenBytes)
	rand.Read(random)
	token = tokenPrefix + hex.EncodeToString(random)
	return token, HashToken(token)
}

// IsToken reports whether a secret has the form of a token of Grove.
func IsToken(secret string) bool {
	return len(secret) == len(tokenPrefix)+2*tokenBytes && strings.HasPrefix(secret, tokenPrefix)
}

// ProviderToken returns the JSON Web Token with which a secret ends, or "". The name of a provider's user has colons, so a
// part of it comes before the token when USER:SECRET is split.
func ProviderToken(secret string) string {
	token := secret[strings.LastIndexByte(secret, ':')+1:]
	if strings.Count(token, ".") != 2 {
		return ""
	}
	var header struct{ Alg string }
	text, err := base64.RawURLEncoding.DecodeString(token[:strings.IndexByte(token, '.')])
	if err != nil || json.Unmarshal(text, &header) != nil || header.Alg == "" {
		return ""
	}
	return token
}

// IsAnyToken reports whether a secret has the form of a token of Grove, or of an OpenID Connect provider.
func IsAnyToken(secret string) bool { return IsToken(secret) || ProviderToken(secret) != "" }

// HashToken returns the hash of a token. A fast one is enough, because nobody can guess a token.
func HashToken(token string) []byte {
	sum := sha256.Sum256([]byte(token))
	return sum[:]
}

// TokenID returns the public id of the token with a hash.
func TokenID(hash []byte) string { return hex.EncodeToString(hash[:min(len(hash), 8)]) }
