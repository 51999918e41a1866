package survey

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
)

// A survey also limits these times to a part of the time that its context has left.
const (
	headStart   = time.Second     // of an address, before the survey also asks the next address
	searchTime  = 5 * time.Second // for the other answers, after the report of a member that does not serve
	confirmTime = 2 * time.Second // for the members that a serving member does not reach
)

// Fetch asks the server at an address for its report. It returns soon after ctx has ended.
type Fetch func(ctx context.Context, address string) (*zookeeper.ClusterReport, error)

// Choose returns the report of the first server in the list that serves, or else the best report of the list. If no
// server answers, the result has only the answers with their errors.
func Choose(ctx context.Context, servers []string, fetch Fetch) Result {
	return (&survey{fetch: fetch}).run(ctx, servers)
}

// Examine is Choose, but also asks addresses that the reports name: all of them while no member serves, and otherwise
// those of the members that have a problem. A healthy cluster gets one question.
func Examine(ctx context.Context, servers []string, fetch Fetch) Result {
	return (&survey{fetch: fetch, examines: true}).run(ctx, servers)
}

// survey holds the state of run. Only the goroutine of run changes the fields.
type survey struct {
	fetch    Fetch
	examines bool

	questions []*question
	replies   chan reply
	returned  chan struct{} // closed when run returns
}

type question struct {
	Answer
	peer        string // the peer address of Answer.Member
	sent, ended bool
	misled      bool // another server has answered
}

type reply struct {
	to     *question
	report *zookeeper.ClusterReport
	err    error
}

func (s *survey) run(ctx context.Context, servers []string) Result {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.replies, s.returned = make(chan reply), make(chan struct{})
	defer close(s.returned)
	for _, address := range servers {
		s.questions = append(s.questions, &question{Answer: Answer{Address: address, Given: true}})
	}
	var next, end <-chan time.Time
	for settled := false; ; {
		best := s.best()
		var awaited []*question
		switch {
		case best == nil:
			awaited, next = s.questions, time.After(limit(ctx, headStart, 4))
			if i := slices.IndexFunc(awaited, func(q *question) bool { return !q.sent }); i >= 0 {
				s.send(ctx, awaited[i])
			}
		case rankOf(best.Report) < sound:
			awaited = s.search()
			if end == nil {
				end = time.After(limit(ctx, searchTime, 2))
			}
		default:
			awaited = s.confirm(best)
			if !settled {
				settled, end = true, time.After(limit(ctx, confirmTime, 2))
			}
		}
		if best != nil {
			next = nil
			s.send(ctx, awaited...)
		}
		if !slices.ContainsFunc(awaited, func(q *question) bool { return !q.ended }) {
			return s.result(awaited)
		}
		select {
		case <-next:
		case <-end:
			return s.result(awaited)
		case r := <-s.replies:
			r.to.accept(r.report, r.err)
		}
	}
}

// limit returns a time, or a part of the time that ctx has left if that is less.
func limit(ctx context.Context, most, divisor time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(most, max(time.Until(deadline)/divisor, time.Millisecond))
	}
	return most
}

// send starts the questions that are not sent yet.
func (s *survey) send(ctx context.Context, questions ...*question) {
	for _, q := range questions {
		if q.sent {
			continue
		}
		q.sent = true
		go func() {
			report, err := s.fetch(ctx, q.Address)
			select {
			case s.replies <- reply{q, report, err}:
			case <-s.returned:
			}
		}()
	}
}

// accept ends a question. An address from a report can lead to an unrelated server on this side of a proxy, so accept drops
// the answer of any server but the expected member.
func (q *question) accept(report *zookeeper.ClusterReport, err error) {
	q.ended, q.Err = true, err
	if report != nil && !q.Given {
		self := find(slices.Concat(report.Members, report.Former), report.Node)
		if report.Node != q.Member || self != nil && self.Peer != q.peer {
			q.Member, q.misled = "", true
			return
		}
	}
	q.Report = report
}

// best returns the first question with the highest rank, or nil if no server has answered.
func (s *survey) best() (best *question) {
	top := noAnswer
	for _, q := range s.questions {
		if rank := rankOf(q.Report); rank > top {
			best, top = q, rank
		}
	}
	return best
}

// search returns the questions that can still find a member that serves.
func (s *survey) search() []*question {
	for _, q := range s.questions {
		if q.Report == nil || !s.examines {
			continue
		}
		for _, m := range slices.Concat(q.Report.Members, q.Report.Former) {
			s.questionFor(&m, q)
		}
	}
	return s.questions
}

// confirm returns the questions that show whether the members which a sound report misses are down.
func (s *survey) confirm(best *question) (awaited []*question) {
	if !s.examines {
		return nil
	}
	given := slices.DeleteFunc(slices.Clone(s.questions), func(q *question) bool { return !q.Given })
	for _, m := range best.Report.Members {
		if m.Problem == "" || s.hasAnswered(m.ID) {
			continue
		}
		q := s.questionFor(&m, best)
		if q != nil {
			awaited = append(awaited, q)
		}
		if q == nil || !q.Given {
			awaited = append(awaited, given...) // the user may know a better address
		}
	}
	if len(best.Report.Members) > 0 && len(given) > 2*len(best.Report.Members) { // as after a rescue: the others may serve too
		awaited = append(awaited, given...)
	}
	return awaited
}

func (s *survey) hasAnswered(id string) bool {
	return slices.ContainsFunc(s.questions, func(q *question) bool { return q.Report != nil && q.Report.Node == id })
}

// questionFor returns the question to a member of an answer, and adds it if necessary. It returns nil if the member has
// answered, or has no known address.
func (s *survey) questionFor(m *zookeeper.MemberReport, from *question) *question {
	address := clientAddress(m, from.Address)
	if address == "" || s.hasAnswered(m.ID) {
		return nil
	}
	for _, q := range s.questions {
		if q.Address != address {
			continue
		}
		if q.Member == "" && q.Report == nil && !q.misled {
			q.Member = m.ID
		}
		if q.Member != m.ID {
			return nil
		}
		return q
	}
	q := &question{Answer: Answer{Address: address, Member: m.ID}, peer: m.Peer}
	s.questions = append(s.questions, q)
	return q
}

// clientAddress returns where this machine may reach a member that the server at an address has named, or "". The report
// lacks the client address of an absent member without cluster.clients. That member probably uses the server's port.
func clientAddress(m *zookeeper.MemberReport, server string) string {
	serverHost, serverPort, _ := net.SplitHostPort(server)
	host, port, err := net.SplitHostPort(m.Clients)
	if err != nil {
		port = serverPort
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host, _, _ = net.SplitHostPort(m.Peer)
	}
	if host == "" || isLoopback(host) && !isLoopback(serverHost) {
		return ""
	}
	return net.JoinHostPort(host, port)
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// result leaves out the questions that have had no time for an answer, and those that have reached an unrelated server.
func (s *survey) result(awaited []*question) (r Result) {
	if best := s.best(); best != nil {
		r.Report, r.Server = best.Report, best.Address
	}
	for _, q := range s.questions {
		if !q.misled && (q.ended || slices.Contains(awaited, q)) {
			r.Answers = append(r.Answers, q.Answer)
		}
	}
	return r
}
