package digest

import (
	"crypto"
	_ "crypto/md5" // these make the hash functions available
	_ "crypto/sha1"
	_ "crypto/sha256"
	_ "crypto/sha3"
	_ "crypto/sha512"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Algorithm is the hash function in the identities of a cluster. The zero value is SHA-1, the default of ZooKeeper.
type Algorithm struct{ hash crypto.Hash }

// algorithms are the hash functions by the names that they have in Java, where ZooKeeper looks them up.
var algorithms = map[string]crypto.Hash{
	"MD5": crypto.MD5, "SHA-1": crypto.SHA1, "SHA-224": crypto.SHA224, "SHA-256": crypto.SHA256, "SHA-384": crypto.SHA384,
	"SHA-512": crypto.SHA512, "SHA-512/224": crypto.SHA512_224, "SHA-512/256": crypto.SHA512_256,
	"SHA3-224": crypto.SHA3_224, "SHA3-256": crypto.SHA3_256, "SHA3-384": crypto.SHA3_384, "SHA3-512": crypto.SHA3_512,
}

// ParseAlgorithm finds a hash function by its name in Java, in any case of letters: SHA1, SHA-256, SHA3-512. The error
// lists all names.
func ParseAlgorithm(name string) (Algorithm, error) {
	upper := strings.ToUpper(name)
	if upper == "SHA" || upper == "SHA1" {
		upper = "SHA-1"
	}
	hash, ok := algorithms[upper]
	if !ok {
		names := slices.Sorted(maps.Keys(algorithms))
		return Algorithm{}, fmt.Errorf("must be one of %s", strings.Join(names, ", "))
	}
	return Algorithm{hash}, nil
}

// String is the name of the hash function in Java.
func (a Algorithm) String() string {
	for name, hash := range algorithms {
		if hash == a.function() {
			return name
		}
	}
	return ""
}

// Size is the length of a hash, in bytes.
func (a Algorithm) Size() int { return a.function().Size() }

// Identity is what a credential "user:password" proves, as ZooKeeper's DigestAuthenticationProvider has it:
// user:base64(hash("user:password")). The hash is part of the protocol; clients put it into their ACLs. A credential
// without a colon is a user without a password.
func (a Algorithm) Identity(credential []byte) sdk.Identity {
	user, _, _ := strings.Cut(string(credential), ":")
	sum := a.function().New()
	sum.Write(credential)
	return sdk.Identity{Scheme: sdk.SchemeDigest, ID: user + ":" + base64.StdEncoding.EncodeToString(sum.Sum(nil))}
}

func (a Algorithm) function() crypto.Hash {
	if a.hash == 0 {
		return crypto.SHA1
	}
	return a.hash
}
