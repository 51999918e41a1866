package copier

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// dialTimeout limits the wait for the peer ports of etcd's members.
const dialTimeout = time.Second

// members finds out whether the members of etcd have stopped. Their URLs for clients may lead to Grove by then, so it tries
// their peer URLs.
type members struct {
	answers  func(context.Context, string) bool // see Copy.Answers
	progress *progress

	all    []*pb.Member
	unseen []string // the names of those that it could not reach while etcd served
	waits  string   // the name of the one for whose end it has said to wait
}

// list reads the members, and notes which of them it cannot reach.
func (m *members) list(ctx context.Context, from side) error {
	if m.answers == nil {
		return nil
	}
	listed := new(pb.MemberListResponse)
	if err := from.ask(ctx, pb.Cluster_MemberList_FullMethodName, new(pb.MemberListRequest), listed); err != nil {
		return err
	}
	m.all = listed.GetMembers()
	for i, runs := range m.dial(ctx) {
		if !runs && len(m.all) > 1 { // the copy itself talks to the only member
			m.unseen = append(m.unseen, m.all[i].GetName())
		}
	}
	return nil
}

// dial reports for each member whether it answers.
func (m *members) dial(ctx context.Context) []bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var dialing sync.WaitGroup
	runs := make([]bool, len(m.all))
	for i, member := range m.all {
		dialing.Go(func() {
			runs[i] = slices.ContainsFunc(member.GetPeerURLs(), func(url string) bool { return m.answers(ctx, url) })
		})
	}
	dialing.Wait()
	return runs
}

// haveStopped reports whether no member answers.
func (m *members) haveStopped(ctx context.Context) bool {
	first := slices.Index(m.dial(ctx), true)
	if first >= 0 && m.waits != m.all[first].GetName() {
		m.waits = m.all[first].GetName()
		m.progress.say(fmt.Sprintf("etcd does not answer, but its member %s still runs", m.waits))
	}
	return first < 0
}

// doubt returns an error if the silence of a member proves nothing.
func (m *members) doubt() error {
	if len(m.unseen) == 0 {
		return nil
	}
	return fmt.Errorf("the copy has never reached the peer URL of %s: see for yourself that all members of etcd have stopped",
		strings.Join(m.unseen, ", "))
}
