//go:build oracle

package migration

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/apache"
	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// ann may read and administer all nodes of the tests. The hash belongs to ann:secret.
var ann = sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "digest", ID: "ann:7RJfAeIvrl4zdj6sS2fXrQHDvHM="}}

// dial connects with servers, as ann, for as long as the test runs.
func dial(t *testing.T, servers ...string) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), client.Config{
		Servers: servers, Timeout: 30 * time.Second, Auth: []client.Credential{{Scheme: "digest", Secret: []byte("ann:secret")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// populate creates nodes of every kind below a path, and changes and deletes some.
func populate(t *testing.T, c *client.Client, top string) {
	t.Helper()
	do := func(ops ...sdk.Op) {
		t.Helper()
		if _, err := c.Multi(t.Context(), ops...); err != nil {
			t.Fatal(err)
		}
	}
	create := func(path string, data []byte, mode sdk.CreateMode, acl ...sdk.ACL) string {
		t.Helper()
		if acl == nil {
			acl = sdk.OpenACL()
		}
		created, err := c.Create(t.Context(), path, data, mode, acl)
		if err != nil {
			t.Fatalf("create %s: %v", path, err)
		}
		return created
	}
	create(top, nil, sdk.ModePersistent)
	create(top+"/null", nil, sdk.ModePersistent)
	create(top+"/empty", []byte{}, sdk.ModePersistent)
	create(top+"/bytes", []byte{0, 255, 1}, sdk.ModePersistent)
	create(top+"/Grüße 世界", []byte("Grüße"), sdk.ModePersistent)
	create(top+"/ephemeral", []byte("lock"), sdk.ModeEphemeral)
	create(top+"/private", []byte("1"), sdk.ModePersistent, ann)
	create(top+"/shared", nil, sdk.ModePersistent, ann, sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "ip", ID: "10.0.0.0/8"}})
	do(sdk.Op{Kind: sdk.OpCreateContainer, Path: top + "/container", Mode: sdk.ModeContainer, ACL: sdk.OpenACL()})
	create(top+"/container/child", nil, sdk.ModePersistent)
	do(sdk.Op{Kind: sdk.OpCreateTTL, Path: top + "/ttl", Mode: sdk.ModeTTL, TTL: 98765, ACL: sdk.OpenACL()})
	create(top+"/queue", nil, sdk.ModePersistent)
	for range 5 {
		last := create(top+"/queue/q-", nil, sdk.ModePersistentSequential)
		if err := c.Delete(t.Context(), last, sdk.AnyVersion); err != nil {
			t.Fatal(err)
		}
	}
	create(top+"/queue/q-", nil, sdk.ModeEphemeralSequential)
	for version := range int32(3) {
		if _, err := c.Set(t.Context(), top+"/bytes", fmt.Append(nil, version), version); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.SetACL(t.Context(), top+"/empty", []sdk.ACL{ann}, 0); err != nil {
		t.Fatal(err)
	}
	do(sdk.Op{Kind: sdk.OpCreate, Path: top + "/multi", ACL: sdk.OpenACL()}, sdk.Op{Kind: sdk.OpSetData, Path: top + "/null", Data: []byte("x"), Version: 0},
		sdk.Op{Kind: sdk.OpCheck, Path: top, Version: 0}, sdk.Op{Kind: sdk.OpDelete, Path: top + "/multi", Version: 0})
	if _, err := c.Multi(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: top + "/never", ACL: sdk.OpenACL()}, sdk.Op{Kind: sdk.OpDelete, Path: "/none"}); err == nil {
		t.Fatal("a multi that should fail has not")
	}
	quota := "/zookeeper/quota" + top
	create(quota, nil, sdk.ModePersistent)
	create(quota+"/zookeeper_limits", []byte("count=500,bytes=-1"), sdk.ModePersistent)
	create(quota+"/zookeeper_stats", []byte("count=0,bytes=0"), sdk.ModePersistent)
}

// churn makes so many changes below a path that the server writes snapshots in between. Some nodes come back again and
// again, as another kind each time.
func churn(t *testing.T, c *client.Client, top string) {
	ctx := t.Context()
	again := func(i int) (err error) {
		path := top + "/again"
		if i%2 == 0 {
			_, err = c.Create(ctx, path, fmt.Append(nil, i), sdk.ModeEphemeral, []sdk.ACL{ann})
		} else {
			_, err = c.Multi(ctx,
				sdk.Op{Kind: sdk.OpCreateContainer, Path: path, Mode: sdk.ModeContainer, ACL: sdk.OpenACL()},
				sdk.Op{Kind: sdk.OpCreate, Path: path + "/child", Data: fmt.Append(nil, i), ACL: sdk.OpenACL()},
				sdk.Op{Kind: sdk.OpDelete, Path: path + "/child", Version: 0})
		}
		if err == nil && i < 399 {
			err = c.Delete(ctx, path, sdk.AnyVersion)
		}
		return err
	}
	if _, err := c.Create(ctx, top, nil, sdk.ModePersistent, sdk.OpenACL()); err != nil {
		t.Error(err)
		return
	}
	for i := range 400 {
		path, err := c.Create(ctx, top+"/n-", fmt.Append(nil, i), sdk.ModePersistentSequential, []sdk.ACL{ann, {Perms: sdk.Perm(i % 32), Identity: sdk.Anyone}})
		if err == nil && i%3 == 0 {
			_, err = c.Set(ctx, path, nil, 0)
		}
		if err == nil && i%10 == 5 {
			err = c.Delete(ctx, path, sdk.AnyVersion)
		}
		if err == nil && i%5 == 1 {
			_, err = c.SetACL(ctx, path, []sdk.ACL{ann, {Perms: 1, Identity: sdk.Identity{Scheme: "ip", ID: fmt.Sprintf("10.0.0.%d", i%256)}}}, 0)
		}
		if err == nil {
			err = again(i)
		}
		if err != nil {
			t.Errorf("%s: %v", path, err)
			return
		}
	}
}

// seen is what clients see of a node.
type seen struct {
	Data []byte
	ACL  []sdk.ACL
	Stat sdk.Stat
}

// look reads all nodes.
func look(t *testing.T, c *client.Client) map[string]seen {
	t.Helper()
	all := make(map[string]seen)
	var walk func(path string)
	walk = func(path string) {
		if path == sdk.GroveRoot {
			return
		}
		data, stat, err := c.Get(t.Context(), path)
		acl, _, more := c.GetACL(t.Context(), path)
		children, _, most := c.Children(t.Context(), path)
		if err != nil || more != nil || most != nil {
			t.Fatal(path, err, more, most)
		}
		all[path] = seen{data, acl, stat}
		for _, name := range children {
			walk(sdk.JoinPath(path, name))
		}
	}
	walk("/")
	return all
}

// compare reports every difference between two servers, except in what each server says of itself.
func compare(t *testing.T, before, after map[string]seen) {
	t.Helper()
	const config = "/zookeeper/config"
	for _, path := range slices.Sorted(maps.Keys(before)) {
		if path != config && !reflect.DeepEqual(before[path], after[path]) {
			t.Errorf("%s\nwas %+v\nis  %+v", path, before[path], after[path])
		}
	}
	for path := range after {
		if _, there := before[path]; !there {
			t.Errorf("%s was not there", path)
		}
	}
	if len(before) < 100 {
		t.Errorf("there were only %d nodes", len(before))
	}
}

// TestFiles moves the data of a server to Grove and back, by its files. Clients that know all addresses keep their
// sessions.
func TestFiles(t *testing.T) {
	for name, release := range map[string]string{"3.8": "3.8", "usual": ""} {
		t.Run(name, func(t *testing.T) { moveThereAndBack(t, release) })
	}
}

func moveThereAndBack(t *testing.T, release string) {
	dir := t.TempDir()
	data, node, back := filepath.Join(dir, "zookeeper"), filepath.Join(dir, "grove"), filepath.Join(dir, "back")
	source, there, again := apache.FreeAddress(t), apache.FreeAddress(t), apache.FreeAddress(t)
	stop := startZooKeeper(t, release, data, source)
	c := dial(t, source, there, again)
	session := c.SessionID()
	populate(t, c, "/kinds")
	var writers sync.WaitGroup
	for i := range 4 {
		writers.Go(func() { churn(t, dial(t, source), fmt.Sprintf("/churn%d", i)) })
	}
	writers.Wait()
	stop()
	putBack := hideSnapshots(t, filepath.Join(data, "version-2"))
	for _, method := range []string{"gz", "snappy"} { // a server writes a snapshot when it starts
		stop()
		stop = startZooKeeper(t, release, data, source, "-Dzookeeper.snapshot.compression.method="+method)
		if _, err := c.Set(t.Context(), "/kinds/private", []byte(method), sdk.AnyVersion); err != nil {
			t.Fatal(err)
		}
	}
	before := look(t, c)
	stop()
	putBack()
	everySnapshot(t, filepath.Join(data, "version-2"))

	taken, err := Restore(Source{Data: data}, node, "n1", []cluster.Member{{ID: "n1", Addr: "127.0.0.1:2881"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%+v", taken)
	stop = startGrove(t, node, there)
	compare(t, before, look(t, c))
	populate(t, c, "/more")
	after := look(t, c)
	stop()

	given, err := Export(node, back, backupkey.Keys{})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%+v", given)
	startZooKeeper(t, release, back, again)
	compare(t, after, look(t, c))
	populate(t, c, "/last")
	if c.SessionID() != session || c.Err() != nil {
		t.Errorf("the session is %#x, and was %#x: %v", c.SessionID(), session, c.Err())
	}
}

// hideSnapshots takes all snapshots but the first out of a folder. ZooKeeper 3.8 fails to start from one that it wrote while
// nodes got new ACLs: "Failed to fetch acls". It starts from the logs.
func hideSnapshots(t *testing.T, folder string) (putBack func()) {
	t.Helper()
	snapshots, err := zkdata.Snapshots(folder)
	if err != nil {
		t.Fatal(err)
	}
	aside := t.TempDir()
	move := func(from, to string) {
		for _, file := range snapshots {
			if name := filepath.Base(file.Path); file.Zxid > 0 {
				if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	move(folder, aside)
	return func() { move(aside, folder) }
}

// everySnapshot compares what the snapshots in a folder give together with the logs after them. The server went on
// writing while it wrote them.
func everySnapshot(t *testing.T, folder string) {
	t.Helper()
	snapshots, err := zkdata.Snapshots(folder)
	if err != nil || len(snapshots) < 5 {
		t.Fatalf("%d snapshots: %v", len(snapshots), err)
	}
	var first []byte
	mixed, incomplete := 0, 0
	for _, file := range snapshots {
		copied, _, damaged := newest([]zkdata.File{file})
		if copied == nil {
			t.Logf("%s: %v", file.Path, damaged)
			incomplete++
			continue
		}
		if copied.newest > file.Zxid {
			mixed++
		}
		if _, err := copied.replay(folder); err != nil {
			t.Error(err)
		}
		var state bytes.Buffer
		if _, err := copied.state.WriteTo(&state); err != nil {
			t.Error(err)
		}
		if first == nil {
			first = state.Bytes()
		}
		if !bytes.Equal(first, state.Bytes()) {
			t.Errorf("%s gives another state than the newest snapshot", file.Path)
		}
	}
	for _, kind := range []string{".gz", ".snappy"} {
		if !slices.ContainsFunc(snapshots, func(f zkdata.File) bool { return filepath.Ext(f.Path) == kind }) {
			t.Errorf("there is no snapshot with the ending %s", kind)
		}
	}
	if incomplete > 3 {
		t.Errorf("%d snapshots cannot be read; the server was ended three times, and may have been writing one each time", incomplete)
	}
	t.Logf("%d snapshots give the same state; %d contain parts of later transactions", len(snapshots)-incomplete, mixed)
	if mixed == 0 {
		t.Error("no snapshot contains parts of later transactions")
	}
}
