package sizes

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

// nodes fills the server as examples/benchmark does, restarts it, and makes it write a snapshot.
func nodes(s *server, n int) {
	rest := func() error { time.Sleep(5 * time.Second); return nil }
	s.step("create", n, func() error { return fill(s, n) })
	s.step("rest", n, rest)
	s.restart("kill -9, restart", n)
	s.step("finish the snapshot", n, s.awaitSnapshot)
	s.step("rest", n, rest)
	s.causeSnapshot()
	began := time.Now()
	s.step("write a snapshot", n, s.awaitSnapshot)
	took := time.Since(began)
	s.restart("kill -9, restart from the snapshot", n)
	s.step("rest", n, rest)
	s.diskAlone(took)
}

// causeSnapshot writes until the server begins a snapshot. A failure is in s.err.
func (s *server) causeSnapshot() {
	c, large := s.dial(), make([]byte, 100_000)
	for i := 0; s.err == nil && !s.writesSnapshot(); i++ {
		if s.err = c.do(set("/", large)); i == 10_000 {
			s.err = errors.New("no snapshot was seen during a gigabyte of writes")
		}
	}
}

// fill has eight sessions create nodes of 100 bytes, a thousand below each parent.
func fill(s *server, n int) error {
	var running sync.WaitGroup
	errs := make([]error, 8)
	for k := range errs {
		c, data, source := s.dial(), slices.Repeat([]byte("0123456789"), 10), rand.NewChaCha8([32]byte{byte(k)})
		if errs[k] = s.err; s.err != nil {
			break
		}
		running.Go(func() {
			errs[k] = c.each(n/len(errs), func(i int) sdk.Op {
				if *random {
					_, _ = source.Read(data) // it never fails
				}
				if i%1000 == 0 {
					return create(fmt.Sprintf("/fill-%d-%d", k, i/1000), data)
				}
				return create(fmt.Sprintf("/fill-%d-%d/node-%03d", k, i/1000, i%1000), data)
			})
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// child is the path of a child of /p. The names are distinct and not in order.
func child(i int) string { return fmt.Sprintf("/p/%08x", uint32(i)*2654435761) }

// children works on n children of one node, which has a persistent watch.
func children(s *server, n int) {
	c := s.dial()
	list := func(want int) error {
		got, err := c.ask(sdk.Op{Kind: sdk.OpGetChildren, Path: "/p"})
		if err == nil && len(got.Children) != want {
			err = fmt.Errorf("the list has %d names, want %d", len(got.Children), want)
		}
		return err
	}
	s.step("create, watched", n, func() error {
		return errors.Join(c.do(create("/p", nil), sdk.Op{Kind: sdk.OpAddWatch, Path: "/p", Type: sdk.WatchPersistent}),
			c.each(n, func(i int) sdk.Op { return create(child(i), nil) }), c.expectEvents(n))
	})
	s.step("finish the snapshot", n, s.awaitSnapshot)
	s.step("list", n, func() error { return list(n) })
	s.step("list after a change", n, func() error { return errors.Join(c.do(create("/p/x", nil)), list(n+1), c.expectEvents(1)) })
	s.step("delete, watched", n, func() error {
		return errors.Join(c.each(n, func(i int) sdk.Op { return remove(child(i)) }), c.expectEvents(n), list(1))
	})
}

// watches works on n watches of one session.
func watches(s *server, n int) {
	c := s.dial()
	reconnect := func(as func([]string) sdk.Watches) error {
		const batch = 8192 // about the 128 KiB that the Java client sends at a time
		seen := c.Session.Zxid
		err := errors.Join(c.Socket.Close(), c.connect(s.ZooKeeper))
		for i := 0; i < n && err == nil; {
			var paths []string
			for ; i < n && len(paths) < batch; i++ {
				paths = append(paths, child(i))
			}
			w := as(paths)
			w.RelativeZxid = seen
			err = c.do(sdk.Op{Kind: sdk.OpSetWatches2, Watches: &w})
		}
		return err
	}
	fire := func() error {
		return errors.Join(c.each(n, func(i int) sdk.Op { return set(child(i), nil) }), c.expectEvents(n))
	}
	s.step("create the nodes", n, func() error {
		return errors.Join(c.do(create("/p", nil)), c.each(n, func(i int) sdk.Op { return create(child(i), nil) }), s.awaitSnapshot())
	})
	s.step("set", n, func() error {
		return c.each(n, func(i int) sdk.Op { return sdk.Op{Kind: sdk.OpExists, Path: child(i), Watch: true} })
	})
	s.step("reconnect", n, func() error { return reconnect(func(p []string) sdk.Watches { return sdk.Watches{Data: p} }) })
	s.step("fire", n, fire)
	s.step("set, persistent", n, func() error {
		return c.each(n, func(i int) sdk.Op { return sdk.Op{Kind: sdk.OpAddWatch, Path: child(i), Type: sdk.WatchPersistent} })
	})
	s.step("reconnect, persistent", n, func() error {
		return reconnect(func(p []string) sdk.Watches { return sdk.Watches{Persistent: p} })
	})
	s.step("fire, persistent", n, fire)
	s.step("finish the snapshot", n, s.awaitSnapshot)
	s.step("close", n, func() error {
		defer time.Sleep(2 * time.Second) // the server drops the watches after its reply
		return errors.Join(c.do(sdk.Op{Kind: sdk.OpCloseSession}), c.Socket.Close())
	})
}

// multi sends transactions of a length in bytes.
func multi(s *server, length int) {
	c := s.dial()
	send := func(name string, want sdk.Code, ops []sdk.Op) {
		s.step(name, len(ops), func() error {
			got, err := c.ask(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
			if err == nil && (len(got.Multi) != len(ops) || got.Multi[len(ops)-1].Code != want) {
				err = fmt.Errorf("the last operation does not have the result %v", want)
			}
			return err
		})
	}
	creates := fit(length, func(i int) sdk.Op { return create(child(i), nil) })
	creates[0] = create("/p", nil)
	last := len(creates) - 1
	send("create, and fail at the end", sdk.CodeNoNode, append(creates[:last:last], remove("/none")))
	send("create", sdk.OK, creates)
	send("set", sdk.OK, fit(length, func(i int) sdk.Op { return set(child(1+i%last), nil) }))
	deletes := fit(length, func(i int) sdk.Op { return remove(child(1 + i)) })[:last]
	send("delete, and fail at the end", sdk.CodeNoNode, append(deletes[:last:last], remove("/none")))
	send("delete", sdk.OK, deletes)
	send("create sequential nodes", sdk.OK, fit(length, func(int) sdk.Op { return sequential("/p/s") }))
	send("create, set, check and delete", sdk.OK, fit(length, func(i int) sdk.Op {
		return []sdk.Op{create("/m", nil), set("/m", nil), {Kind: sdk.OpCheck, Path: "/m", Version: 1}, remove("/m")}[i%4]
	}))
	same := fit(length, func(int) sdk.Op { return set("/p", nil) })
	send("set one node", sdk.OK, same)
	s.install("old", "--path=/p", "--reads=old")
	send("the same, a rule reads the node", sdk.OK, same)
}

// fit returns as many operations as a multi of a length in bytes can hold.
func fit(length int, op func(i int) sdk.Op) (ops []sdk.Op) {
	size := func(ops ...sdk.Op) int {
		frame, _ := wire.AppendRequest(nil, 1, &sdk.Op{Kind: sdk.OpMulti, Ops: ops}) // sending reports the error
		return len(frame)
	}
	for length -= size(); ; {
		next := op(len(ops))
		if length -= size(next) - size(); length < 0 {
			return ops
		}
		ops = append(ops, next)
	}
}

// rules writes under n rules with 32 wide patterns each, of which only the last one matches. An item is one rule that judges
// one operation.
func rules(s *server, n int) {
	for i := range n {
		var flags []string
		for j := range 31 {
			flags = append(flags, fmt.Sprintf("--path=/**/team-%d-*-%d/**", i, j))
		}
		s.install(fmt.Sprint("rule-", i), append(flags, "--path=/apps/**", "--reads=none")...)
	}
	const writes, path = 1000, "/apps/shop/queue"
	c := s.dial()
	if s.err == nil {
		s.err = c.do(create("/apps", nil), create("/apps/shop", nil), create(path, nil))
	}
	s.step("set", n*writes, func() error { return c.each(writes, func(int) sdk.Op { return set(path, nil) }) })
	s.step("create sequential nodes", n*writes, func() error {
		return c.each(writes, func(int) sdk.Op { return sequential(path + "/item-") })
	})
	ops := fit(maxFrame, func(int) sdk.Op { return set(path, nil) })
	s.step("a multi of the largest size", n*len(ops), func() error { return c.do(sdk.Op{Kind: sdk.OpMulti, Ops: ops}) })
}

// install creates a rule whose module accepts every write. A failure is in s.err.
func (s *server) install(name string, flags ...string) {
	if s.err != nil {
		return
	}
	accept := wasmtest.Guest(wasmtest.I64(0))
	accept.Pages = 128 // room for the largest request
	module := filepath.Join(s.work, "accept.wasm")
	if s.err = os.WriteFile(module, accept.Encode(), 0o600); s.err != nil {
		return
	}
	args := append([]string{"validator", "install", name, "--module", module, "--server", s.ZooKeeper, "--admin", s.Admin}, flags...)
	if out, err := exec.Command(*program, args...).CombinedOutput(); err != nil {
		s.err = fmt.Errorf("install the rule %s: %w: %s", name, err, out)
	}
}
