package rehearse

import (
	"context"
	"maps"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// etcdNodes is a Source with the root /etcd. A parent has nil data.
type etcdNodes map[string][]byte

func (n etcdNodes) Get(_ context.Context, path string) ([]byte, sdk.Stat, error) {
	return n[path], sdk.Stat{NumChildren: int32(len(n.names(path)))}, nil
}

func (n etcdNodes) GetACL(context.Context, string) ([]sdk.ACL, sdk.Stat, error) {
	return nil, sdk.Stat{}, nil
}

func (n etcdNodes) Do(context.Context, sdk.Op) (sdk.Result, error) {
	return sdk.Result{}, sdk.CodeNoAuth
}

func (n etcdNodes) Children(_ context.Context, path string) ([]string, sdk.Stat, error) {
	return n.names(path), sdk.Stat{}, nil
}

func (n etcdNodes) names(folder string) (names []string) {
	for _, path := range slices.Sorted(maps.Keys(n)) {
		parent, name := sdk.SplitPath(path)
		if parent == folder {
			names = append(names, name)
		}
	}
	return names
}

func TestScanListsAParentOnlyWhileItHasAKey(t *testing.T) {
	nodes := etcdNodes{"/etcd/A": nil, "/etcd/A/x": {}, "/etcd/Gone": nil, "/etcd/Gone/too": nil, "/etcd/c": nil, "/etcd/c/x": {'1'}}
	for _, test := range []struct {
		builtin, settings string
		want              []string
	}{
		{"size", `"/etcd - 2"`, nil},
		{"size", `"/etcd - 1"`, []string{"/etcd/A", "/etcd/c"}},
		{"naming", `"[a-z]+"`, []string{"/etcd/A"}},
	} {
		rule := admit.Rule{Builtin: test.builtin, Settings: []byte(test.settings), Paths: []string{"/etcd/*"}, Edition: 2}
		r, err := Open(t.Context(), nil, Config{Rule: rule})
		if err != nil {
			t.Fatal(err)
		}
		var listed []string
		_, err = r.Scan(t.Context(), nodes, "/etcd", func(f Finding) error {
			listed = append(listed, f.Path)
			return nil
		})
		r.Close()
		if err != nil || !slices.Equal(listed, test.want) {
			t.Errorf("%s %s: %v, %v; want %v", test.builtin, test.settings, listed, err, test.want)
		}
	}
}
