package config

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// sharedKeys lists the settings that must be the same on all members.
var sharedKeys = []string{
	"cluster.election_timeout", "session.min_timeout", "auth.close_root", "auth.require_login", "auth.digest", "oidc.providers",
	"feed.max_bytes", "feed.max_age", "nats.domain", "nats.account_streams", "nats.details", SecretKey, "etcd.root",
}

// SecretKey is the shared setting whose file counts, and not its name.
const SecretKey = "nats.secret"

// secretRounds makes each guess of the secret slow for a program that reaches a peer port without TLS.
const secretRounds = 100_000

// SharedHashes returns a hash of each setting that must be the same on all members. It omits a secret that it cannot read.
// A hash lets its reader test guesses, so only members may see it. Members of different releases compare the hashes.
func (c *Config) SharedHashes() map[string]string {
	portable := *c
	portable.Providers = slices.SortedFunc(slices.Values(c.Providers), func(a, b Provider) int { return strings.Compare(a.Name, b.Name) })
	for i := range portable.Providers { // each machine may have the files elsewhere
		p := &portable.Providers[i]
		p.CAFile, p.TokenFile, p.KeysFile = "", "", ""
	}
	hashes := make(map[string]string)
	for _, s := range settings {
		if !slices.Contains(sharedKeys, s.key) {
			continue
		}
		value, rounds := fmt.Sprint(s.get(&portable)), 1
		if s.key == SecretKey && value != "" {
			if value, rounds = readSecret(value), secretRounds; value == "" {
				continue
			}
		}
		if hash, err := pbkdf2.Key(sha256.New, value, []byte("grove setting "+s.key), rounds, 16); err == nil {
			hashes[s.key] = hex.EncodeToString(hash)
		}
	}
	return hashes
}

// readSecret returns the secret in a file as the NATS frontend reads it, or "".
func readSecret(file string) string {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // a pipe belongs to the frontend
		return ""
	}
	data, _ := os.ReadFile(file) // the frontend reports an error
	if text, err := textfile.Decode(file, data); err == nil {
		data = []byte(text)
	}
	return string(bytes.TrimSpace(data))
}
