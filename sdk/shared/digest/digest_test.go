package digest_test

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// TestAlgorithms compares with what Java's MessageDigest gives for each name, in base64.
func TestAlgorithms(t *testing.T) {
	for name, hash := range map[string]string{
		"MD5":         "pasriMfeJxH/y5wk/opUWg==",
		"SHA":         "fyVmFCwVbTJYrznoSu1koqYEYF0=",
		"sha1":        "fyVmFCwVbTJYrznoSu1koqYEYF0=",
		"SHA-1":       "fyVmFCwVbTJYrznoSu1koqYEYF0=",
		"sha-224":     "5/BxB7nGacUX3CA0wafV2XS7GbQ54deqor/oXg==",
		"SHA-256":     "huAluaVu3uER4LIpielGv9Qqk5x3YVDr6I2R/mXf2wE=",
		"SHA-384":     "sK3FknlHR28F5XDVFyv279SPFI+mcaciCe23ZtSFn7CeJGi9j80tCAbRDiVejZ6K",
		"SHA-512":     "MON49O1q1UU4gzHRH8XFfdstQyTRtQRoDT+8dvk+qrZdXJegJxeoYDJfch4LeWUjXjSWIiqnKXpFYZi7tC1AZw==",
		"SHA-512/224": "yTt2wxbXBJcyMOIehFa5UplgRq0T/nu9skYVcw==",
		"SHA-512/256": "Og/IurIw/GdzbFYQ/Z98uLvNTACkWBakgqXV2r5V1Zw=",
		"SHA3-224":    "RWLJ9PCRZyjMaWsFPHvSpbY168zfDgTW8akZzQ==",
		"SHA3-256":    "ukO6WgYOvbjGYGRnCevsZ2T9tQ3ynirMDLl7Q45X6Rc=",
		"SHA3-384":    "lez47SW3dbfkQSe7psLgnTgaeQNC8V3Q/V4KUvBZqSyP5PYFdLx1bSgbREtiqWkT",
		"SHA3-512":    "WISyoZv7veYA99eCjRXIryiJS6naNSmdMrE6AO9lJ90NPVr/4b/DbXgizNO6W+B2kcZO9YDhjZzAnIXD1CvxdA==",
	} {
		algorithm, err := digest.ParseAlgorithm(name)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := algorithm.Identity([]byte("bob:secret")), (sdk.Identity{Scheme: "digest", ID: "bob:" + hash}); got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
		again, err := digest.ParseAlgorithm(algorithm.String())
		if err != nil || again != algorithm {
			t.Errorf("%s is called %s: %v", name, algorithm, err)
		}
	}
	if got := digest.Identity([]byte("nobody")); got.ID != "nobody:Nl7BemdfMnO8FsdHYa2D8s8HxZo=" {
		t.Errorf("without a password: %v", got)
	}
	for _, unknown := range []string{"", "SHA-3", "MD2", "sha256"} {
		if _, err := digest.ParseAlgorithm(unknown); err == nil || !strings.Contains(err.Error(), "SHA-256") {
			t.Errorf("%q: %v", unknown, err)
		}
	}
}
