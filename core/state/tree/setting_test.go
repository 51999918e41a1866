package tree_test

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/tree"
)

func TestCheckSetting(t *testing.T) {
	const limits, setting = "/zookeeper/quota/app/zookeeper_limits", "/grove/settings/quota"
	for _, test := range []struct{ path, data, want string }{
		{limits, "count=5,bytes=-1=;byteHardLimit=1000;countHardLimit=7", ""},
		{limits, "count=5,bytes=-1", ""},
		{limits, "count=,bytes=8=", ""},
		{limits, "", ""},
		{limits, "count=5\n", `count: "5\n" is not a number`},
		{limits, "count=5kB", `count: "5kB" is not a number`},
		{limits, "countHardlimit=5", `a quota has no limit "countHardlimit"`},
		{limits, "count=5,count=6", "the limit count is there twice"},
		{limits, `{"count":5}`, "a quota has no limit"},
		{limits, strings.Repeat("count=5,", 200), "longer than 1024 bytes"},
		{"/zookeeper/quota/app/zookeeper_stats", "x", ""},
		{"/app/zookeeper_limits", "x", ""},
		{setting, "", ""},
		{setting, "soft", ""},
		{setting, "hard", ""},
		{setting, "soft\n", `"soft\n" is neither soft nor hard`},
		{"/grove/settings/other", "x", ""},
	} {
		err := tree.CheckSetting(test.path, []byte(test.data))
		if (err != nil) != (test.want != "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s %q: %v, want %q", test.path, test.data, err, test.want)
		}
	}
}
