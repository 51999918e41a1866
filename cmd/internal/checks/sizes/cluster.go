package sizes

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// cluster gives three members n nodes, and sessions in the same proportion. It measures the leader, and a follower that
// restarts with its data and without.
func cluster(leader *server, n int) {
	sessions := max(int(int64(*crowd)*int64(n)/int64(*count))/len(leader.members), 1)
	term := leader.Status().Term
	c := leader.dial()
	leader.step("create", n, func() error { return fillByMultis(c, n) })
	var holders []*holder
	defer func() {
		for _, h := range holders {
			h.close()
		}
	}()
	leader.step("open sessions", sessions*len(leader.members), func() error {
		for _, s := range leader.members {
			h, err := startHolder(s.ZooKeeper, sessions)
			if err != nil {
				return err
			}
			holders = append(holders, h)
		}
		return errors.Join(holders[0].await(), holders[1].await(), holders[2].await())
	})
	leader.step("finish the snapshots", n, leader.awaitSnapshots)
	leader.step("rest", n, func() error { time.Sleep(5 * time.Second); return nil })
	leader.causeSnapshot()
	leader.step("all write a snapshot", n, leader.awaitSnapshots)
	if leader.err != nil {
		return
	}
	i := slices.IndexFunc(leader.members, func(s *server) bool { return s != leader })
	follower := leader.members[i]
	leader.step("kill -9 and restart a follower", n, func() error {
		follower.Kill()
		return follower.start()
	})
	leader.step("its sessions return", sessions, holders[i].await)
	leader.step("it catches up from an empty folder", n, func() error {
		follower.Kill()
		if err := os.RemoveAll(follower.Dir); err != nil {
			return err
		}
		return follower.start()
	})
	leader.step("its sessions return", sessions, holders[i].await)
	if now := leader.Status().Term; leader.err == nil && now != term {
		leader.err = fmt.Errorf("there was an election: the term has gone from %d to %d", term, now)
	}
}

// awaitSnapshots works like awaitSnapshot for all members.
func (s *server) awaitSnapshots() error {
	return s.awaitEnd(func() bool { return slices.ContainsFunc(s.members, (*server).writesSnapshot) })
}

// fillByMultis creates nodes like fill, with one multi for each parent.
func fillByMultis(c *session, n int) error {
	data := slices.Repeat([]byte("0123456789"), 10)
	for parent := range n / 1000 {
		ops := []sdk.Op{create(fmt.Sprint("/fill-", parent), data)}
		for i := 1; i < 1000; i++ {
			ops = append(ops, create(fmt.Sprintf("%s/node-%03d", ops[0].Path, i), data))
		}
		got, err := c.ask(sdk.Op{Kind: sdk.OpMulti, Ops: ops})
		if err == nil {
			err = got.Multi[len(ops)-1].Code.Err()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
