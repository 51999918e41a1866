package membership

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// errNoData is the state of a voter that answers and has no log, although its cluster has begun.
var errNoData = errors.New("it has no data, and cannot vote until a leader takes it back")

// restoreAdvice is the next step when a majority of the voters has no data.
const restoreAdvice = "Bring their data folders back, or restore the cluster from a member with data: see 'grove manual rescue'"

// errPodRemoved is ErrRemoved with the next step for a pod.
var errPodRemoved error = podRemovedError{}

type podRemovedError struct{}

func (podRemovedError) Error() string {
	return "this node was removed from the cluster. It joins again by itself if the replicas of its StatefulSet include it"
}

func (podRemovedError) Unwrap() error { return ErrRemoved }

// strangerAdvice is the next step when members belong to different clusters. None can tell which has the right data.
const strangerAdvice = "Either an address is wrong, or a restore has left out a member. Find out which cluster has the data that you " +
	"need. Only then move the data folders of the other one away, and restart their servers"

// strangerError is the refusal of a member that belongs to another cluster than the asker.
type strangerError struct{ refusal error }

func (e strangerError) Error() string {
	_, ids, _ := strings.Cut(e.refusal.Error(), otherClusterText)
	return "it belongs to another cluster: " + ids + ". " + strangerAdvice
}

func (e strangerError) Unwrap() error { return e.refusal }

// withNextStep adds to the error of a question to another member what the operator can do, where the cause does not say it.
func withNextStep(err error) error {
	dns, unresolved := errors.AsType[*net.DNSError](err)
	switch {
	case err == nil:
		return nil
	case unresolved:
		return fmt.Errorf("its name %s does not resolve (%s): start it, or correct the name or the DNS", dns.Name, dns.Err)
	case strings.Contains(err.Error(), "tls: "), strings.Contains(err.Error(), "x509: "): // alerts have no exported type
		return fmt.Errorf("%w: check tls.peer_certificate and tls.peer_ca on both members", err)
	case isOtherCluster(err):
		return strangerError{err}
	}
	return err
}

// withLocalAddress adds the likely cause to the error of a member if either it or the asker has an address in the member
// list that leads every machine to itself.
func withLocalAddress(err error, asked, asker cluster.Member) error {
	if err == nil || asker.Addr == "" || isLocal(asked.Addr) == isLocal(asker.Addr) {
		return err
	}
	local := asked
	if isLocal(asker.Addr) {
		local = asker
	}
	return fmt.Errorf("other machines cannot reach %s at %s: restart it with cluster.join, and its machine's address in listen.peer (%w)",
		local.ID, local.Addr, err)
}

func isLocal(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return host == "" || host == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
}

// warningTime is how long a warning lasts after its cause was last seen.
const warningTime = 30 * time.Second

// failure is an error with its time.
type failure struct {
	err error
	at  time.Time
}

// Warnings returns what is wrong with the members although this node may serve. Each text begins with "members: ".
func (n *Node) Warnings() (texts []string) {
	if last := n.pod.failed.Load(); last != nil && time.Since(last.at) < warningTime {
		texts = append(texts, fmt.Sprintf("members: they cannot follow the StatefulSet: %v", last.err))
	}
	if caller, at := n.Port.LastStranger(); time.Since(at) < warningTime {
		texts = append(texts, fmt.Sprintf("members: %s of another cluster counts this server as its member, or did in the last %v. %s",
			caller, warningTime, cmp.Or(n.Port.StrangerAdvice(), strangerAdvice)))
	}
	return texts
}

// explainNoMajority returns why the voters in these states cannot elect a leader, or nil if enough of them take part.
// lasting says that it does not help to wait, or to start the members that are down.
func (l *local) explainNoMajority(states []State) (lasting bool, why error) {
	var empty, surplus, strangers, absent []string
	voters, replicas := 0, l.wanted().Replicas
	for _, s := range states {
		if s.Observer {
			continue
		}
		voters++
		if s.Err != nil {
			absent = append(absent, fmt.Sprintf("%s: %v", s.ID, s.Err))
		}
		if errors.Is(s.Err, errNoData) {
			empty = append(empty, s.ID)
		} else if isOtherCluster(s.Err) {
			strangers = append(strangers, s.ID)
		} else if s.Err != nil && l.Pods != nil && l.Pods.IsSurplus(s.ID, replicas) {
			surplus = append(surplus, s.ID)
		}
	}
	switch spare := (voters - 1) / 2; {
	case len(empty) > spare:
		return true, fmt.Errorf("no leader can be elected: %d of %d voters have no data (%s). %s", len(empty), voters, joinNames(empty), restoreAdvice)
	case len(strangers) > spare:
		return true, fmt.Errorf("%w than %s: its data is of cluster %v. %s", ErrOtherCluster, joinNames(strangers), l.Port.Cluster(), strangerAdvice)
	case len(surplus) > 0 && len(surplus)+len(empty) > spare:
		return true, fmt.Errorf("no leader can be elected: the StatefulSet was scaled down to %d before the cluster could remove %s. Scale up "+
			"again, wait until all pods are ready, and repeat the scale-down", replicas, joinNames(surplus))
	case len(absent) > spare:
		return false, fmt.Errorf("this member has no leader, and sees only %d of %d voters take part. The others may be down or "+
			"cut off from it: 'grove status' asks them all. %s", voters-len(absent), voters, strings.Join(absent, "; "))
	}
	return false, nil
}

func joinNames(ids []string) string { return strings.Join(ids, ", ") }
