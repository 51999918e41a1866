package digest

import (
	"crypto/md5"
	"strings"

	"golang.org/x/text/encoding/charmap"
)

// SASLSecret returns what both sides of SASL DIGEST-MD5 need of a password. As RFC 2831 demands, it hashes each text in
// ISO 8859-1 if that encoding has all its characters.
func SASLSecret(user, realm, password string) [md5.Size]byte {
	texts := []string{user, realm, password}
	for i, text := range texts {
		if latin, err := charmap.ISO8859_1.NewEncoder().String(text); err == nil {
			texts[i] = latin
		}
	}
	return md5.Sum([]byte(strings.Join(texts, ":")))
}
