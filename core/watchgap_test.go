package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestAWatcherLearnsOfADeleteThatTheChangeLogHasDropped(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(2 << 20)})
		c, folder := openKeys(t, n), "/jobs/"+strings.Repeat("p", 32<<10)
		crowd := "/crowd" + strings.Repeat("p", 8<<10) // with long paths, few nodes pass the limits
		for _, path := range []string{"/app", "/app/set", "/quiet", crowd} {
			c.must(create(path, ""))
		}
		c.multi(125, func(i int) sdk.Op { return create(fmt.Sprint(crowd, "/", i), "") })
		c.must(onKeys(putKey(folder+"/kept", "v")))
		seen := c.must(onKeys(putKey(folder+"/00007"+strings.Repeat("/d", 130), "v"))).Zxid
		c.must(set("/app/set", "v"))
		c.must(set(crowd+"/7", "v"))
		c.must(create("/new", ""))
		hidden := create("/hidden", "")
		hidden.ACL = []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}
		c.must(hidden)
		deleted := c.must(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd" + folder + "/00007"}).Zxid

		c = c.comeBack(n)
		c.must(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &sdk.Watches{
			RelativeZxid: seen,
			Persistent:   []string{"/etcd" + folder, "/etcd" + folder + "/00007", "/new", "/hidden", "/quiet", "/quiet/never"},
			Recursive:    []string{crowd, "/etcd", "/app", "/quiet"},
		}})
		want := []sdk.Event{
			{Kind: sdk.EventChildrenChanged, Path: "/etcd" + folder, Zxid: deleted},
			{Kind: sdk.EventDeleted, Path: "/etcd" + folder + "/00007", Zxid: deleted},
			{Kind: sdk.EventCreated, Path: "/new", Zxid: deleted},
			{Kind: sdk.EventDataChanged, Path: crowd, Zxid: deleted},
			{Kind: sdk.EventDataChanged, Path: "/app/set", Zxid: deleted},
			{Kind: sdk.EventDataChanged, Path: "/etcd" + folder, Zxid: deleted},
		}
		if !slices.Equal(c.events, want) {
			t.Errorf("the watcher gets %.600s", strings.ReplaceAll(fmt.Sprint(c.events), "pp", ""))
		}
	})
}
