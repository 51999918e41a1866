package etcd_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// twoStores returns a frontend that acts as the source etcd, with some history, and an empty one.
func twoStores(t *testing.T) (from, to *frontend) {
	from = serve(t, openNode(t), nil)
	from.put("/queue/b", "first", from.grant())
	time.Sleep(time.Millisecond) // on virtual time, two roots of the same age would give both clusters the same ID
	to = serve(t, openNode(t), nil)
	from.put("/queue/a", "second", from.grant())
	from.put("/queue", "parent", 0)
	from.put("/queue/b", "first again", 0)
	from.put("/gone", "", 0)
	must(from.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/gone")}))
	return from, to
}

// follow starts a copy, and waits until it follows. The function that it returns ends the copy.
func follow(t *testing.T, from, to *frontend) (finish func() (etcd.Copied, error)) {
	stop, following, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	var copied etcd.Copied
	var err error
	go func() {
		defer close(ended)
		copied, err = etcd.Copy(t.Context(), from.conn, to.conn, etcd.CopyOptions{Stop: stop, Report: func(step string) {
			if strings.HasPrefix(step, "following") {
				close(following)
			}
		}})
	}()
	select {
	case <-following:
	case <-ended:
		t.Fatal(err)
	}
	return func() (etcd.Copied, error) {
		close(stop)
		<-ended
		return copied, err
	}
}

func TestACopyKeepsRevisionsAndLeases(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := twoStores(t)
		finish := follow(t, from, to)
		lease := from.grant()
		from.put("/brief", "", lease)
		must(from.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/queue")}))
		must(from.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: lease}))
		expect(t, "the result", must(finish()), etcd.Copied{Keys: 2, Leases: 2, Revision: 10})
		expect(t, "the keys", to.all(0), "/queue/a=second@3/3/1* /queue/b=first again@2/5/2")
		expect(t, "a watch from before the copy", fmt.Sprint(to.watch(2).until(10)), fmt.Sprint(from.watch(2).until(10)))

		from.put("/late", "", 0)
		expect(t, "a second run", must(etcd.Copy(t.Context(), from.conn, to.conn, etcd.CopyOptions{})).Keys, 3)
		expect(t, "the next revision", to.put("/next", "", 0), 12)
	})
}

func TestACopyFindsWritesOfOtherClients(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := twoStores(t)
		finish := follow(t, from, to)
		to.put("/stray", "", 0)
		from.put("/next", "", 0)
		_, err := finish()
		expect(t, "the error", fmt.Sprint(err), "Grove: another client has written to Grove")
		if _, err = etcd.Copy(t.Context(), from.conn, to.conn, etcd.CopyOptions{}); !strings.Contains(fmt.Sprint(err), `Grove has "/queue" of`) {
			t.Errorf("a second run ends with %v", err)
		}
	})
}

func TestACopySaysWhyItCannotContinue(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := twoStores(t)
		again := func() string {
			_, err := etcd.Copy(t.Context(), from.conn, to.conn, etcd.CopyOptions{})
			return fmt.Sprint(err)
		}
		expect(t, "the first run", again(), "<nil>")
		to.put("/new", "", 0)
		from.put("/next", "", 0)
		from.put("/next", "", 0)
		must(from.Compact(t.Context(), &pb.CompactionRequest{Revision: from.put("/next", "", 0)}))
		const advice = "; if you need none of Grove's keys, delete its etcd.root with 'grove deleteall', and copy again"
		if got := again(); !strings.HasSuffix(got, "changed them since: etcd has compacted revision 8, at which Grove is"+advice) {
			t.Errorf("after a write to Grove and a compaction, the copy ends with %s", got)
		}
		for range 3 {
			to.put("/new", "", 0)
		}
		if got := again(); !strings.HasSuffix(got, "has changed them since: etcd is at revision 10, and Grove at 11"+advice) {
			t.Errorf("after the switch, the copy ends with %s", got)
		}
	})
}
