package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// tapped is a connection whose calls a test can see and fail. It keeps alarms as etcd does, which Grove does not.
type tapped struct {
	grpc.ClientConnInterface
	tap    func(method string, request any) error // before each call
	fenced atomic.Pointer[pb.AlarmMember]
	frozen atomic.Int64 // the revision at the fence
}

func (c *tapped) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if c.tap != nil {
		if err := c.tap(method, request); err != nil {
			return err
		}
	}
	alarm, isAlarm := request.(*pb.AlarmRequest)
	switch {
	case !isAlarm:
		err := c.ClientConnInterface.Invoke(ctx, method, request, reply, options...)
		if read, isRead := reply.(*pb.RangeResponse); err == nil && isRead && c.fenced.Load() != nil { // a fenced etcd ends no lease
			c.frozen.CompareAndSwap(0, read.Header.Revision)
			read.Header.Revision = c.frozen.Load()
		}
		return err
	case alarm.Action == pb.AlarmRequest_ACTIVATE:
		c.fenced.Store(&pb.AlarmMember{MemberID: alarm.MemberID, Alarm: alarm.Alarm})
	case alarm.Action == pb.AlarmRequest_DEACTIVATE:
		c.fenced.Store(nil)
	case c.fenced.Load() != nil:
		reply.(*pb.AlarmResponse).Alarms = []*pb.AlarmMember{c.fenced.Load()}
	}
	return nil
}

func isFencing(request any) bool {
	alarm, _ := request.(*pb.AlarmRequest)
	return alarm.GetAction() == pb.AlarmRequest_ACTIVATE
}

// failAfter returns a connection that fails from a later batch of keys on.
func failAfter(conn grpc.ClientConnInterface, batches int) *tapped {
	return &tapped{ClientConnInterface: conn, tap: func(_ string, request any) error {
		if batch, _ := request.(*pb.WatchResponse); len(batch.GetEvents()) > 0 {
			if batches--; batches < 0 {
				return errors.New("the link is cut")
			}
		}
		return nil
	}}
}

func (f *frontend) grantFor(seconds int64) int64 {
	return must(f.LeaseGrant(f.t.Context(), &pb.LeaseGrantRequest{TTL: seconds})).ID
}

func (f *frontend) secondsLeft(lease int64) int64 {
	return must(f.LeaseTimeToLive(f.t.Context(), &pb.LeaseTimeToLiveRequest{ID: lease})).TTL
}

// renewFor renews a lease each second.
func (f *frontend) renewFor(seconds int, lease int64) {
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	stream := must(f.LeaseKeepAlive(ctx))
	for range seconds {
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: lease})
		expect(f.t, "the renewal succeeds", must(stream.Recv()).TTL > 0, true)
		time.Sleep(time.Second)
	}
}

// putMany puts keys, a hundred in each revision. Every second one gets the lease.
func (f *frontend) putMany(prefix string, count int, lease int64) {
	for first := 0; first < count; first += 100 {
		txn := new(pb.TxnRequest)
		for i := first; i < first+100; i++ {
			put := &pb.PutRequest{Key: fmt.Appendf(nil, "%s%06d", prefix, i), Lease: lease * int64(i%2)}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}
		must(f.Txn(f.t.Context(), txn))
	}
}

func (f *frontend) deleteRange(key, end string) int64 {
	return must(f.DeleteRange(f.t.Context(), &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)})).Header.Revision
}

func (f *frontend) compact(revision int64) {
	must(f.Compact(f.t.Context(), &pb.CompactionRequest{Revision: revision}))
}

func copyOnce(t *testing.T, from, to grpc.ClientConnInterface) (etcd.Copied, error) {
	return etcd.Copy(t.Context(), from, to, etcd.CopyOptions{})
}

func TestACopyBringsTheHistoryFromTheCompaction(t *testing.T) {
	t.Parallel()
	for compacted, what := range map[int64]string{3: "a first put", 5: "a second put", 7: "a delete", 8: "the newest revision"} {
		t.Run(what, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				from, to := twoStores(t)
				from.put("/last", "", 0)
				from.compact(compacted)
				must(copyOnce(t, from.conn, to.conn))
				for revision := compacted; revision <= 8; revision++ {
					expect(t, fmt.Sprint("the keys at ", revision), to.all(revision), from.all(revision))
				}
				events := func(f *frontend, start int64) []string {
					all := f.watch(start).until(8)
					all[0], _, _ = strings.Cut(all[0], "<") // the previous value is compacted
					return all
				}
				expect(t, "a watch from there", fmt.Sprint(events(to, compacted)), fmt.Sprint(events(from, compacted)))
				expect(t, "an earlier one", fmt.Sprint(to.watch(compacted-1).until(8)), fmt.Sprintf("[compacted at %d]", compacted))
			})
		})
	}
}

// The copy breaks off twice. Each time etcd runs for longer than its leases last, and compacts.
func TestACopyContinuesAfterAnInterruption(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		renewed, dropped := from.grantFor(5), from.grantFor(5)
		from.put("/lock", "", renewed)
		from.put("/dropped", "", dropped)
		from.putMany("/many/", 3000, 0)
		from.compact(from.put("/changing", "0", 0))
		for round := range 2 {
			_, err := copyOnce(t, from.conn, failAfter(to.conn, 1))
			expect(t, "the interruption", fmt.Sprint(err), "Grove: the link is cut")
			from.renewFor(20, renewed)
			from.deleteRange(fmt.Sprintf("/many/000%d", round), fmt.Sprintf("/many/000%d", round+1))
			from.put("/many/000500", fmt.Sprint(round), 0)
			from.compact(from.put("/changing", fmt.Sprint(round), 0))
		}
		expect(t, "the leases", must(copyOnce(t, from.conn, to.conn)).Leases, 1)
		expect(t, "the keys", to.all(0), from.all(0))
		expect(t, "the lease that has ended", to.secondsLeft(dropped), -1)
	})
}

func TestACopyBringsTheTimeThatALeaseHasLeft(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		lease := from.grantFor(100)
		from.put("/event", "", lease)
		time.Sleep(70 * time.Second)
		must(copyOnce(t, from.conn, to.conn))
		time.Sleep(29 * time.Second)
		expect(t, "the keys before its end", to.all(0), "/event=@2/2/1*")
		time.Sleep(5 * time.Second)
		expect(t, "the keys after it", to.all(0), "")
	})
}

// Whenever the copy looks at the leases, one has just ended. A put at such a moment is a client that still runs.
func TestACopyEndsWhileLeasesEnd(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		var leases []int64
		for i := range 5 {
			leases = append(leases, from.grant())
			from.put(fmt.Sprint("/sessions/", i), "", leases[i])
		}
		writes := false
		source := &tapped{ClientConnInterface: from.conn, tap: func(method string, _ any) error {
			if method == pb.Lease_LeaseLeases_FullMethodName && len(leases) > 1 {
				must(from.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: leases[0]}))
				leases = leases[1:]
			} else if method == pb.Lease_LeaseLeases_FullMethodName && writes {
				from.put("/late", "", 0)
			}
			return nil
		}}
		expect(t, "the result", must(copyOnce(t, source, to.conn)), etcd.Copied{Keys: 1, Leases: 1, Revision: 10})
		writes = true
		if _, err := copyOnce(t, source, to.conn); !strings.HasPrefix(fmt.Sprint(err), "etcd was written after") {
			t.Errorf("beside a writer, the copy ends with %v", err)
		}
	})
}

// Each put creates more parents than one operation may. Then the copy skips a revision that Grove would refuse.
func TestACopyBringsDeepKeysAndSkipsHistory(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), map[string]any{"max_request_bytes": 10 << 20}), serve(t, openNode(t), nil)
		from.compact(from.put(strings.Repeat("/d", 600), "deep", 0))
		from.put(strings.Repeat("/e", 300), "deep", 0)
		must(copyOnce(t, from.conn, to.conn))
		expect(t, "the keys", to.all(0), from.all(0))

		from.put("/large", strings.Repeat("v", 9<<20), 0)
		from.put("/large", "small", 0)
		_, err := copyOnce(t, from.conn, to.conn)
		if !strings.Contains(fmt.Sprint(err), `revision 4 has 9437190 bytes, most of them in "/large": raise etcd.max_request_bytes`) {
			t.Errorf("the copy ends with %v", err)
		}
		must(etcd.Copy(t.Context(), from.conn, to.conn, etcd.CopyOptions{NoHistory: true}))
		expect(t, "the keys without that revision", to.all(0), from.all(0))
		_, err = copyOnce(t, to.conn, to.conn)
		expect(t, "a copy to itself", fmt.Sprint(err), "both addresses lead to the same cluster")
	})
}

func TestAFencedMoveLosesNoWriteAndNoLock(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		lease := from.grantFor(5)
		from.put("/lock", "", lease)
		source := &tapped{ClientConnInterface: from.conn, tap: func(_ string, request any) error {
			if isFencing(request) {
				from.put("/late", "", 0)
			}
			return nil
		}}
		switched, ended := make(chan string), make(chan etcd.Copied)
		go func() {
			ended <- must(etcd.Copy(t.Context(), source, to.conn, etcd.CopyOptions{Fence: true, Switch: func(context.Context) error {
				switched <- to.all(0)
				return nil
			}}))
		}()
		const keys = "/late=@3/3/1 /lock=@2/2/1*"
		expect(t, "the keys at the switch", <-switched, keys)
		expect(t, "the alarm", source.fenced.Load().GetAlarm(), pb.AlarmType_CORRUPT)
		from.renewFor(60, lease)
		expect(t, "the keys while the holder stays at etcd", to.all(0), keys)
		expect(t, "the result, after the holder has died", <-ended, etcd.Copied{Keys: 2, Leases: 1, Revision: 3, Fenced: true})
		time.Sleep(10 * time.Second)
		expect(t, "the keys then", to.all(0), "/late=@3/3/1")
	})
}

func TestAFailedMoveLiftsTheFence(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := twoStores(t)
		source := &tapped{ClientConnInterface: from.conn, tap: func(_ string, request any) error {
			if isFencing(request) {
				to.put("/stray", "", 0)
			}
			return nil
		}}
		never := func(context.Context) error { panic("the clients are sent to Grove") }
		_, err := etcd.Copy(t.Context(), source, to.conn, etcd.CopyOptions{Fence: true, Switch: never})
		expect(t, "the error", fmt.Sprint(err), "Grove: another client has written to Grove; etcd takes writes as before")
		expect(t, "the alarm", source.fenced.Load(), nil)
	})
}

// The first run dies at the switch. The second finds clients at Grove, and lets the leases end although etcd stops.
func TestAMoveContinuesAfterTheFence(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		from.put("/lock", "", from.grantFor(100))
		var stopped atomic.Bool
		source := &tapped{ClientConnInterface: from.conn, tap: func(string, any) error {
			if stopped.Load() {
				return status.Error(codes.Unavailable, "connection refused")
			}
			return nil
		}}
		ctx, die := context.WithCancel(t.Context())
		copied, err := etcd.Copy(ctx, source, to.conn, etcd.CopyOptions{Fence: true, Switch: func(context.Context) error {
			die()
			return nil
		}})
		expect(t, "the first run fails behind the fence", err != nil && copied.Fenced, true)
		to.put("/new", "", 0)
		othersStop := time.Now().Add(5 * time.Minute)
		copied = must(etcd.Copy(t.Context(), source, to.conn, etcd.CopyOptions{
			Switch:  func(context.Context) error { stopped.Store(true); return nil },
			Answers: func(context.Context, string) bool { return time.Now().Before(othersStop) },
		}))
		expect(t, "the second run", copied, etcd.Copied{Keys: 1, Leases: 1, Revision: 2, Fenced: true})
		expect(t, "it has waited for the other members", time.Now().Before(othersStop), false)
		expect(t, "the keys until then", to.all(0), "/lock=@2/2/1* /new=@3/3/1")
		time.Sleep(110 * time.Second)
		expect(t, "the keys", to.all(0), "/new=@3/3/1")
	})
}

// The holder stays at etcd, and renews its lease just before etcd stops. The copy has not asked about that lease since.
func TestAMoveKeepsTheLastRenewalAtEtcd(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		lease, ended := from.grantFor(60), make(chan etcd.Copied)
		from.put("/lock", "", lease)
		go func() {
			ended <- must(etcd.Copy(t.Context(), &tapped{ClientConnInterface: from.conn}, to.conn, etcd.CopyOptions{Fence: true}))
		}()
		time.Sleep(40 * time.Second)
		trusted := time.Now().Add(60 * time.Second)
		from.renewFor(1, lease)
		from.stop()
		<-ended
		time.Sleep(time.Until(trusted))
		expect(t, "the keys while the holder trusts its lock", to.all(0), "/lock=@2/2/1*")
		time.Sleep(30 * time.Second)
		expect(t, "the keys later", to.all(0), "")
	})
}

func TestAMoveEndsItsHoldsWithoutEtcd(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		from.put("/lock", "", from.grantFor(100))
		ctx, die := context.WithCancel(t.Context())
		options := etcd.CopyOptions{Fence: true, Switch: func(context.Context) error { die(); return nil }}
		_, _ = etcd.Copy(ctx, &tapped{ClientConnInterface: from.conn}, to.conn, options)
		from.stop()
		if _, err := etcd.Copy(t.Context(), from.conn, to.conn, options); !strings.Contains(fmt.Sprint(err), "no longer holds") {
			t.Errorf("the second run ends with %v", err)
		}
		time.Sleep(110 * time.Second)
		expect(t, "the keys", to.all(0), "")
	})
}

func TestAMoveNoticesALiftedFence(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := twoStores(t)
		source := &tapped{ClientConnInterface: from.conn}
		copied, err := etcd.Copy(t.Context(), source, to.conn, etcd.CopyOptions{Fence: true, Switch: func(context.Context) error {
			time.AfterFunc(3*time.Second, func() { source.fenced.Store(nil) })
			return nil
		}})
		expect(t, "the error", fmt.Sprint(err), "the fence is gone: Grove lacks what etcd takes after revision 7")
		expect(t, "fenced", copied.Fenced, false)
	})
}

// A client writes to Grove during a jump. The next run must not take its key for one that etcd has deleted.
func TestACopyDeletesNoKeyOfAnotherClient(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil)
		from.putMany("/many/", 2000, 0)
		from.compact(from.put("/last", "", 0))
		_, _ = copyOnce(t, from.conn, failAfter(to.conn, 1))
		to.put("/stray", "", 0)
		if _, err := copyOnce(t, from.conn, to.conn); !strings.Contains(fmt.Sprint(err), "no copy of this etcd") {
			t.Errorf("the second run ends with %v", err)
		}
	})
}

// Grove is unavailable for one batch. Then it has the next revision, from the copy or from another client.
func TestACopyChecksWhatHasArrived(t *testing.T) {
	t.Parallel()
	for writer, want := range map[string]string{"the copy": "<nil>", "a client": "Grove: another client has written to Grove"} {
		t.Run(writer, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				from, to := twoStores(t)
				failed := false
				target := &tapped{ClientConnInterface: to.conn, tap: func(method string, request any) error {
					batch, _ := request.(*pb.WatchResponse)
					if failed || len(batch.GetEvents()) == 0 {
						return nil
					}
					if failed = true; writer == "a client" {
						to.put("/stray", "", 0)
					} else {
						_ = to.conn.Invoke(t.Context(), method, &pb.WatchResponse{Header: batch.Header, Events: batch.Events[:1]}, new(pb.ResponseHeader))
					}
					return status.Error(codes.Unavailable, "no leader")
				}}
				_, err := copyOnce(t, from.conn, target)
				expect(t, "the end", fmt.Sprint(err), want)
			})
		})
	}
}
