package lock

import (
	"strings"
	"testing"
)

func TestQueue(t *testing.T) {
	for children, want := range map[string]string{ // a capital letter holds the lock
		"":                                    "",
		"other":                               "",
		"b-lock-0000000002 a-lock-0000000001": "Ww",
		"a__rlock__0000000001 b__READ__0000000002 c__lock__0000000003 d__rlock__0000000004":         "RRwr",
		"a__WRIT__0000000001 b__READ__0000000002":                                                   "Wr",
		"_c_a-lock-0000000001 _c_a-__READ__0000000002 _c_b-lock-0000000003 _c_b-__READ__0000000004": "RR",
		"_c_lease-1-lock-0000000001 _c_lease-1-__lock__0000000002 _c_lease-1-ticket":                "W",
		"write-0000000003 read-0000000001 read-0000000002":                                          "RRw",
		"n_0000000002 n_0000000001":                                                                 "Ww",
	} {
		got := ""
		for _, e := range Queue(strings.Fields(children)) {
			letter := map[bool]string{true: "r", false: "w"}[e.Shared]
			if e.Holds {
				letter = strings.ToUpper(letter)
			}
			got += letter
		}
		if got != want {
			t.Errorf("%s: %s, want %s", children, got, want)
		}
	}
}
