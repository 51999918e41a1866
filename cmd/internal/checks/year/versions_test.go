//go:build slow && linux

package year

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/zookeeper/zkdata"
	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// startWithVersions starts a member on the files of a ZooKeeper whose nodes have some versions of their data and ACLs.
func startWithVersions(t *testing.T, versions map[string]int32) *member {
	var file bytes.Buffer
	w, err := zkdata.NewSnapshotWriter(&file, nil, [][]sdk.ACL{sdk.OpenACL()})
	must(t, err)
	must(t, w.Node(&zkdata.Node{Path: "/", ACL: sdk.OpenACL()}))
	for path, v := range versions {
		must(t, w.Node(&zkdata.Node{Path: path, ACL: sdk.OpenACL(), Stat: zkdata.Stat{Czxid: 1, Mzxid: 2, Pzxid: 1, Version: v, Aversion: v}}))
	}
	must(t, w.Close())
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "snapshot.2"), file.Bytes(), 0o600))
	m := newMembers(t, program.Grove(t), 1, "--nats.requests", "--nats.writes=/old")[0]
	m.run("snapshot", "restore", "--zookeeper", dir, "--data", m.Dir)
	m.start()
	return m
}

// run runs a command of grove, and returns its output.
func (m *member) run(args ...string) string {
	m.t.Helper()
	if m.token != "" {
		args = append(args, "--server", m.ZooKeeper, "--token", m.token, "--timeout", hang.String())
	}
	cmd := exec.Command(m.Program, args...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + m.t.TempDir()}
	out, err := cmd.CombinedOutput()
	if err != nil {
		m.t.Fatalf("grove %v: %v: %s", args, err, out)
	}
	return string(out)
}

func TestNegativeVersionsAreAccepted(t *testing.T) {
	ctx, m := t.Context(), startWithVersions(t, map[string]int32{"/old": math.MaxInt32, "/gone": -7, "/went": -7, "/counter": -2})
	// spell replaces V0 with the first negative version, V1 with the next, and so on.
	spell := func(text string) string {
		for i := range 10 {
			text = strings.ReplaceAll(text, fmt.Sprint("V", i), fmt.Sprint(math.MinInt32+i))
		}
		return text
	}
	expect := func(step, got, want string) {
		t.Helper()
		if !strings.Contains(got, spell(want)) {
			t.Errorf("%s: %q lacks %q", step, got, spell(want))
		}
	}
	for _, step := range [][2]string{
		{"history on /old", ""},
		{"set /old a --version 2147483647 --stat", "dataVersion = V0"},
		{"set /old b --version V0 --stat", "dataVersion = V1"},
		{"get /old --version V0", "a\n"},
		{"diff /old V0 V1", "-a"},
		{"rollback /old --to V0", "version V0 as version V2"},
		{"history /old", "V2"},
		{"setacl /old world:anyone:cdrwa --version 2147483647 --stat", "aclVersion = V0"},
		{"setacl /old world:anyone:cdrwa -v V0 --stat", "aclVersion = V1"},
		{"delete /gone -v -7", ""},
	} {
		expect(step[0], m.run(strings.Fields(spell(step[0]))...), step[1])
	}
	for _, step := range [][4]string{
		{"PUT", "data?path=/old&version=V2", "c", `"version":V3`},
		{"PUT", "node", `{"path": "/old", "data": "d", "version": V3}`, `"version":V4`},
		{"GET", "version?path=/old&version=V3", "", `"data":"c"`},
		{"GET", "diff?path=/old&from=V3&to=V4", "", `-c`},
		{"POST", "rollback", `{"path": "/old", "to": V3}`, `"version":V5`},
		{"POST", "multi", `{"ops": [{"op": "check", "path": "/old", "version": V5}]}`, ""},
		{"PUT", "acl", `{"path": "/old", "acl": [{"scheme": "world", "id": "anyone", "perms": "cdrwa"}], "version": V1}`, `"aversion":V2`},
		{"DELETE", "node?path=/went&version=-7", "", ""},
	} {
		answer, err := m.send(ctx, step[0], m.api(spell(step[1])), spell(step[2]))
		must(t, err)
		expect(step[1], answer, step[3])
	}
	_, err := m.send(ctx, "PUT", m.api(spell("data?path=/old&version=V0")), "stale")
	expect("a stale version", fmt.Sprint(err), "BadVersion")

	conn, err := nats.Connect(m.NATS, nats.Token(m.token), nats.Timeout(hang))
	must(t, err)
	defer conn.Close()
	reply, err := conn.Request("grove-service.set", []byte(spell(`{"path": "/old", "data": "e", "version": V5}`)), hang)
	must(t, err)
	expect("a NATS request", string(reply.Data), `"version":V6`)

	_, err = m.session.Do(ctx, sdk.Op{Kind: sdk.OpPut, Path: "/old", Version: math.MinInt32})
	expect("a put, which would ignore its version", fmt.Sprint(err), sdk.CodeBadArguments.Error())

	for want := range int64(2) { // the version goes from -2 to 0
		sum, err := (&recipes.Counter{Client: m.session, Path: "/counter"}).Add(untilHang(t), 1)
		if err != nil || sum != want+1 {
			t.Fatalf("the counter has %d: %v", sum, err)
		}
	}
}

func untilHang(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), hang)
	t.Cleanup(cancel)
	return ctx
}
