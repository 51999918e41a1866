package clientip

import "testing"

func TestOf(t *testing.T) {
	for remote, want := range map[string]string{
		"127.0.0.1:5": "127.0.0.1", "[::1]:5": "127.0.0.1", "127.0.0.2:5": "127.0.0.2", "[::ffff:10.0.0.1]:5": "10.0.0.1",
		"[fe80::1%eth0]:5": "fe80::1", "[2001:db8::1]:5": "2001:db8::1", "host:5": "host", "pipe": "pipe", "": "",
	} {
		if got := Of(remote); got != want {
			t.Errorf("%q: %q, want %q", remote, got, want)
		}
	}
}

func TestAnACLForEitherLoopbackAddressAdmitsAClientAtIPv6(t *testing.T) {
	if who := Identities("[::1]:5"); len(who) != 2 || who[0].ID != "127.0.0.1" || who[1].ID != "::1" {
		t.Errorf("at ::1: %v", who)
	}
	if who := Identities("127.0.0.1:5"); len(who) != 1 || who[0].ID != "127.0.0.1" {
		t.Errorf("at 127.0.0.1: %v", who)
	}
}
