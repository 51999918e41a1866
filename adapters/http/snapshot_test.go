package http_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// snapshot returns the zxid of a snapshot, and its nodes as PATH=DATA.
func (a *api) snapshot(path string) (zxid int64, nodes []string) {
	a.t.Helper()
	var got struct {
		Zxid  int64
		Nodes []struct {
			Path, Data string
			Base64     string `json:"data_base64"`
		}
	}
	a.ask("GET", "/v1/snapshot?path="+path, "", &got)
	for _, node := range got.Nodes {
		nodes = append(nodes, node.Path+"="+node.Data+node.Base64)
	}
	slices.Sort(nodes)
	return got.Zxid, nodes
}

func TestSnapshotShowsWhatTheCallerMayReadAndAWatchContinuesIt(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ann := a.as("ann", "secret")
		a.ask("POST", "/v1/node", `{"path":"/s","data":"top"}`, nil)
		a.ask("POST", "/v1/node", `{"path":"/s/bytes","data_base64":"/w=="}`, nil)
		ann.ask("POST", "/v1/node", `{"path":"/s/hers","data":"secret",`+onlyCreator+`}`, nil)
		a.ask("POST", "/v1/node", `{"path":"/sibling"}`, nil)
		public := []string{"/s/bytes=/w==", "/s/hers=secret", "/s=top"}
		for caller, want := range map[*api][]string{
			a: {public[0], public[2]}, a.as("ann", "wrong"): {public[0], public[2]}, ann: public, a.as("super", "admin"): public,
		} {
			if _, got := caller.snapshot("/s"); !slices.Equal(got, want) {
				t.Errorf("%q with %q gets %q, want %q", caller.user, caller.password, got, want)
			}
		}
		zxid, nodes := a.snapshot("/later")
		if len(nodes) > 0 {
			t.Errorf("a missing path has %q", nodes)
		}
		a.ask("POST", "/v1/node", `{"path":"/later"}`, nil)
		s := a.watch(fmt.Sprint("since=", zxid), "")
		s.want("ready", "")
		s.want("change", "created /later")
		for _, query := range []string{"", "path=s", "path=/grove", "path=/grove/validators"} {
			a.fails("GET", "/v1/snapshot?"+query, "", 400, "BadArguments")
		}
	})
}

func TestSnapshotOfManyBatchesIsWhole(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		var ops []string
		for i := range 600 {
			ops = append(ops, fmt.Sprintf(`{"op":"put","path":"/s/%d","data":"%s"}`, i, strings.Repeat("x", 500)))
		}
		a.ask("POST", "/v1/multi", `{"ops":[`+strings.Join(ops, ",")+`]}`, nil)
		if _, nodes := a.snapshot("/s"); len(slices.Compact(nodes)) != 601 {
			t.Errorf("%d nodes, want 601", len(nodes))
		}
	})
}

// breaking is a host whose snapshots fail instead of ending.
type breaking struct{ *core.Node }

type brokenSnapshot struct{ sdk.Snapshot }

func (h breaking) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	s, err := h.Node.SnapshotAs(ctx, who, path)
	return brokenSnapshot{s}, err
}

func (s brokenSnapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	n, err := s.Snapshot.Next(ctx, dst)
	if errors.Is(err, io.EOF) {
		err = errors.New("the snapshot is closed")
	}
	return n, err
}

func TestSnapshotThatBreaksOffIsAnErrorForTheClient(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, breaking{open(t, core.Config{})}, http.Config{})
		a.ask("POST", "/v1/node", `{"path":"/s","data":"`+strings.Repeat("x", 100_000)+`"}`, nil)
		response, err := a.client.Get(a.url + "/v1/snapshot?path=/s")
		if err == nil {
			defer response.Body.Close()
			_, err = io.Copy(io.Discard, response.Body)
		}
		if err == nil {
			t.Error("the client has read a part without an error")
		}
	})
}
