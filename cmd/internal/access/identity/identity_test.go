package identity

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

func TestIdentitiesOfClientsPass(t *testing.T) {
	ids := []sdk.Identity{sdk.Anyone, {Scheme: "auth"}, {Scheme: "ip", ID: "2001:db8::/32"}, {Scheme: "sasl", ID: "hbase/h1@EXAMPLE.COM"}}
	ids = append(ids, sdk.Identity{Scheme: "sasl", ID: "k8s:system:serviceaccount:shop:web"})
	for _, name := range []string{"MD5", "SHA-1", "SHA-224", "SHA-256", "SHA-384", "SHA-512"} {
		algorithm, err := digest.ParseAlgorithm(name)
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, algorithm.Identity([]byte("ann:secret")))
	}
	one := []string{"x"}
	for _, name := range []pkix.Name{
		{CommonName: "alice"},
		{CommonName: ` #a=b, "c"+<d>;\ 名: `, OrganizationalUnit: []string{"ops", "dev"}},
		{SerialNumber: "7", Country: one, Province: one, Locality: one, StreetAddress: one, PostalCode: one, Organization: one},
	} {
		der, err := asn1.Marshal(name.ToRDNSequence())
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, sdk.Identity{Scheme: "x509", ID: zookeeper.Subject(der)})
	}
	for _, id := range ids {
		if err := Check(id); err != nil {
			t.Error(err)
		}
	}
}

func TestIdentitiesOfNoClientFail(t *testing.T) {
	for text, want := range map[string]string{
		"x509:alice":                 `such as "x509:CN=alice"`,
		"x509:cn=alice":              "RFC 2253",
		"x509:/O=org/CN=alice":       "RFC 2253",
		"x509:CN = alice":            "RFC 2253",
		"x509:CN=alice, O=org":       "RFC 2253",
		"x509:CN=a,emailAddress=a@b": "RFC 2253",
		"digest:ann":                 "digest:USER:HASH",
		"digest:ann:x":               "digest:USER:HASH",
		"digest:ann:opensesame":      "digest:USER:HASH",
		"digest:ann:opensesame12":    "digest:USER:HASH", // base64, but too short
		"sasl::opensesame":           "sasl:PROVIDER:USER",
	} {
		scheme, id, _ := strings.Cut(text, ":")
		err := Check(sdk.Identity{Scheme: scheme, ID: id})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
