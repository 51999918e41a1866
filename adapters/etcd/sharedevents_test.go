package etcd_test

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// watchMany adds watchers of the key /team/k to a new stream. Their ids count from 0.
func (f *frontend) watchMany(count int, options func(id int, create *pb.WatchCreateRequest)) watchStream {
	stream := must(pb.NewWatchClient(f.conn).Watch(f.t.Context()))
	for id := range count {
		create := &pb.WatchCreateRequest{Key: []byte("/team/k")}
		options(id, create)
		_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
		expect(f.t, "a new watcher is cancelled", must(stream.Recv()).Canceled, false)
	}
	synctest.Wait()
	return watchStream{stream}
}

// next returns the next responses by the ids of their watchers, each as its events in words or the reason of its end.
func (w watchStream) next(count int) map[int64]string {
	got := map[int64]string{}
	for range count {
		response := must(w.Recv())
		got[response.WatchId] += response.CancelReason
		for _, e := range response.Events {
			got[response.WatchId] += words(e.Kv) + "<" + words(e.PrevKv)
		}
	}
	return got
}

func TestWatchersOfOneKeyShareTheCheckOfItsACL(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		const watchers = 100
		checks := new(atomic.Int64)
		s.put("/team/k", "open", 0)
		watch := serve(t, countingChecks{s.node, checks}, nil).watchMany(watchers, func(int, *pb.WatchCreateRequest) {})
		checks.Store(0)
		s.setACL("/etcd/team/k", onlyAnn)
		s.hide("/team/k", nil, 0)
		got := watch.next(watchers)
		for id := range int64(watchers) {
			expect(t, fmt.Sprint("the watcher ", id), got[id], rpctypes.ErrGRPCPermissionDenied.Error())
		}
		expect(t, "the checks", checks.Load(), 1)
	})
}

func TestWatchersOfOneKeyKeepTheirOptions(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		const watchers = 90
		f := serve(t, openNode(t), nil)
		f.put("/team/k", "1", 0)
		watch := f.watchMany(watchers, func(id int, create *pb.WatchCreateRequest) {
			if create.PrevKv = id%3 == 1; id%3 == 2 {
				create.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}
			}
		})
		f.put("/team/k", "2", 0)
		puts := watch.next(watchers / 3 * 2)
		must(f.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/team/k")}))
		deletes := watch.next(watchers)
		for id := range int64(watchers) {
			expect(t, "the put", puts[id], []string{"/team/k=2@2/3/2<", "/team/k=2@2/3/2</team/k=1@2/2/1", ""}[id%3])
			expect(t, "the delete", deletes[id], "/team/k=@0/4/0<"+[]string{"", "/team/k=2@2/3/2", ""}[id%3])
		}
	})
}

func TestWatchersOfOneKeyGetItsEventsAsJSON(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, openNode(t), nil)
		web := http.Client{Transport: &http.Transport{DialContext: simtest.NetworkOf(t).DialContext, DisableKeepAlives: true}}
		twice := strings.Repeat(`{"create_request": {"key": "L2E="}}`, 2)
		reply := must(web.Post(f.url+"/v3/watch", "application/json", strings.NewReader(twice)))
		defer reply.Body.Close()
		synctest.Wait()
		f.put("/a", "1", 0)
		lines := bufio.NewReader(reply.Body)
		for _, want := range []string{"created", "created", "MQ==", "MQ=="} {
			if line := must(lines.ReadString('\n')); !strings.Contains(line, want) {
				t.Errorf("%s lacks %s", line, want)
			}
		}
	})
}
