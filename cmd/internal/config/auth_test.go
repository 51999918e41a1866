package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// JAAS files for ZooKeeper have user_super, who may do everything. Without such a user nobody gets that by the name alone.
func TestTheSASLUserSuperIsASuperuser(t *testing.T) {
	root := sdk.Identity{Scheme: "x509", ID: "CN=root"}
	users := func(names ...string) (list []sasl.User) {
		for _, name := range names {
			list = append(list, sasl.User{Name: name, Password: "secret"})
		}
		return list
	}
	for _, test := range []struct {
		from SASL
		want []sdk.Identity
	}{
		{SASL{Users: users("alice", "super")}, []sdk.Identity{root, {Scheme: "sasl", ID: "super"}}},
		{SASL{UsersFile: written(t, "super:secret\n")}, []sdk.Identity{root, {Scheme: "sasl", ID: "super"}}},
		{SASL{Users: users("alice", "Super")}, []sdk.Identity{root}},
	} {
		all, err := test.from.AllUsers()
		if got := (&Config{Super: []sdk.Identity{root}}).Superusers(all); err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%v: %v, %v; want %v", test.from, got, err, test.want)
		}
	}
}

func TestAClosedRootNeedsASuperuserOfAnyKind(t *testing.T) {
	for _, test := range []struct {
		key, value string
		refused    bool
	}{
		{"auth.super", "sasl:alice", false},
		{"auth.first_admin", "first.json", false},
		{"sasl.users", "super:secret", false},
		{"sasl.users_file", written(t, "alice:secret\nsuper:secret\n"), false},
		{"sasl.users", "alice:secret", true},
		{"sasl.users_file", written(t, "alice:secret\n"), true},
	} {
		_, err := Load(parsed(t, "--auth.close_root", "--"+test.key, test.value))
		if (err != nil) != test.refused || err != nil && !strings.Contains(err.Error(), "a SASL user named super") {
			t.Errorf("%s %s: %v", test.key, test.value, err)
		}
	}
}

func TestAPasswordInPlaceOfAHashIsRefused(t *testing.T) {
	for value, refused := range map[string]bool{
		"digest:admin:secret": true,
		"digest:secret":       true,
		"digest:super:":       true,
		"digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs":  true,
		"digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs=": false,
		"sasl:admin": false,
		"x509:CN=a":  false,
	} {
		super, err := parseIdentities(value)
		if err != nil {
			t.Fatal(err)
		}
		err = checkHashes(super, digest.Algorithm{})
		if (err != nil) != refused {
			t.Errorf("%s: %v", value, err)
		}
		if err != nil && (strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), "openssl dgst -sha1")) {
			t.Errorf("%s: the error shows the value, or does not tell how to get a hash: %v", value, err)
		}
	}
}
