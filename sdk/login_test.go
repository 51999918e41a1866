package sdk

import "testing"

func TestRequirementAdmits(t *testing.T) {
	address, digest, name := Identity{"ip", "127.0.0.1"}, Identity{SchemeDigest, "eve:hash"}, Identity{SchemeSASL, "ann"}
	certificate, credential := Identity{"x509", "CN=ann"}, Identity{SchemeCredential, "ann/password-1"}
	for _, test := range []struct {
		require         Requirement
		admits, refuses []Identity
	}{
		{Requirement{}, []Identity{address}, nil},
		{Requirement{Schemes: []string{"sasl", "x509"}}, []Identity{name, certificate}, []Identity{digest, credential, Super}},
		{Requirement{Schemes: []string{"digest"}}, []Identity{digest, credential}, []Identity{name, certificate}},
		{Requirement{Named: true}, []Identity{name, certificate, credential, Super}, []Identity{Anyone, digest}},
		{Requirement{Named: true, AnyDigest: true}, []Identity{name, digest}, []Identity{Anyone, address}},
		{Requirement{Schemes: []string{"digest"}, Named: true}, []Identity{credential}, []Identity{digest, name}},
	} {
		for _, id := range test.admits {
			if !test.require.Admits([]Identity{address, id}) {
				t.Errorf("%+v refuses %v", test.require, id)
			}
		}
		for _, id := range test.refuses {
			if test.require.Admits([]Identity{address, id}) {
				t.Errorf("%+v admits %v", test.require, id)
			}
		}
	}
}
