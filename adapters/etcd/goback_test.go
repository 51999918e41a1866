package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// lockedMove is the move of a store with one lock, whose lease lasts for 20 s.
type lockedMove struct {
	from, to *frontend
	source   *tapped
	lease    int64
	ended    chan error
}

func newLockedMove(t *testing.T) *lockedMove {
	m := &lockedMove{from: serve(t, openNode(t), nil), to: serve(t, openNode(t), nil), ended: make(chan error, 1)}
	m.source, m.lease = &tapped{ClientConnInterface: m.from.conn}, m.from.grantFor(20)
	m.from.put("/lock", "", m.lease)
	return m
}

// start returns when the switch has begun.
func (m *lockedMove) start(options etcd.CopyOptions, switchTakes time.Duration) {
	switching := make(chan struct{})
	options.Fence, options.Switch = true, func(context.Context) error {
		close(switching)
		time.Sleep(switchTakes)
		return nil
	}
	go func() { m.ended <- errOf(etcd.Copy(m.from.t.Context(), m.source, m.to.conn, options)) }()
	<-switching
}

func TestAHolderGoesBackWithItsLastRenewal(t *testing.T) {
	t.Parallel()
	for _, switchTakes := range []time.Duration{time.Millisecond, 30 * time.Second} {
		t.Run(switchTakes.String(), func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				m := newLockedMove(t)
				m.start(etcd.CopyOptions{KeepLeases: true}, switchTakes)
				for range 3 { // the holder renews late
					m.to.renewFor(1, m.lease)
					time.Sleep(17 * time.Second)
				}
				m.to.renewFor(4, m.lease)
				m.source.fenced.Store(nil)
				expect(t, "the end", fmt.Sprint(<-m.ended), "the fence is gone: Grove lacks what etcd takes after revision 2")
				expect(t, "etcd's lease lasts as long as the holder believes", m.from.secondsLeft(m.lease) >= 18, true)
			})
		})
	}
}

// Two keepers run, as after a repeated command. They must not take each other for the holder.
func TestKeepersLetTheLeaseOfADeadHolderEnd(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		m, keepers := newLockedMove(t), make(chan error, 2)
		m.start(etcd.CopyOptions{KeepLeases: true, Detach: func(context.Context) (string, error) {
			for range cap(keepers) {
				ready := make(chan struct{})
				go func() {
					keepers <- etcd.KeepLeases(t.Context(), m.source, m.to.conn, etcd.CopyOptions{}, func() { close(ready) })
				}()
				<-ready
			}
			return "a keeper", nil
		}}, 0)
		m.to.renewFor(23, m.lease)
		expect(t, "the copies that have ended after one TTL", len(m.ended), 1)
		m.to.renewFor(30, m.lease)
		expect(t, "etcd's keys", m.from.all(0), "/lock=@2/2/1*")
		for died := time.Now(); m.from.secondsLeft(m.lease) >= 0; {
			if time.Since(died) > 26*time.Second {
				t.Fatal("the lease outlasts its holder by more than its TTL and a quarter")
			}
			expect(t, "Grove's keys while etcd would renew the lease", m.to.all(0), "/lock=@2/2/1*")
			time.Sleep(time.Second)
		}
		expectError(t, "the ends", errors.Join(<-m.ended, <-keepers, <-keepers), nil)
		time.Sleep(22 * time.Second)
		expect(t, "Grove's keys", m.to.all(0), "")
	})
}

func TestAMoveWithoutAKeeperEndsByItself(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]etcd.CopyOptions{
		"as in 0.5.0":    {},
		"a failed start": {KeepLeases: true, Detach: func(context.Context) (string, error) { return "", errors.New("no memory") }},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				m := newLockedMove(t)
				m.start(options, 0)
				m.to.renewFor(45, m.lease)
				expect(t, "the copies that have ended", len(m.ended), 1)
				expectError(t, "the end", <-m.ended, nil)
			})
		})
	}
}

// A user appears in etcd 3.5.16 just after the fence. Neither that run nor one that finds the fence takes it.
func TestAMoveTakesNoUserFromBehindAnOpenFence(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		from, to := serve(t, openNode(t), nil), serve(t, openNode(t), nil) // with a lease, the last run would wait for its end
		from.put("/key", "", 0)
		theirs, ours := withUsers(t, from), newTeller(t, to.conn)
		file := snapshotWith(t, map[string]string{"root": "top", "app": "pass", "stranger": "pass"})
		source, target := &tapped{ClientConnInterface: likeEtcd{from.conn, theirs.tokens["root"], file}}, &loggingIn{ours, to.conn}
		source.tap = func(_ string, request any) error {
			alarm, _ := request.(*pb.AlarmRequest)
			if alarm.GetAction() == pb.AlarmRequest_DEACTIVATE {
				return errors.New("the link is cut")
			}
			if isFencing(request) && source.fenced.Load() == nil {
				theirs.must("root: user-add stranger pass")
			}
			return nil
		}
		options := etcd.CopyOptions{Users: true, Fence: true, Page: func(context.Context, string) ([]byte, error) {
			return []byte(`{"etcdserver": "3.5.16", "etcdcluster": "3.5.0"}`), nil
		}}
		for _, run := range []string{"first", "second"} {
			if _, err := etcd.Copy(t.Context(), source, target, options); !strings.Contains(fmt.Sprint(err), "find out who") {
				t.Fatalf("the %s run ends with %v", run, err)
			}
		}
		ours.must("root: login top")
		expect(t, "Grove has the user", strings.Contains(ours.do("root: users"), "stranger"), false)
		theirs.must("root: user-delete stranger")
		expect(t, "the users of a run after its removal", must(etcd.Copy(t.Context(), source, target, options)).Users, 2)
	})
}

// loggingIn is a connection that logs in as root once it has enabled the logins.
type loggingIn struct {
	teller *teller
	*grpc.ClientConn
}

func (c *loggingIn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if token := c.teller.tokens["root"]; token != "" {
		return likeEtcd{ClientConn: c.ClientConn, token: token}.Invoke(ctx, method, request, reply, options...)
	}
	err := c.ClientConn.Invoke(ctx, method, request, reply, options...)
	if method == pb.Auth_AuthEnable_FullMethodName {
		c.teller.must("root: login top")
	}
	return err
}
