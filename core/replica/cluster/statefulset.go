package cluster

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// StatefulSet describes the Kubernetes pods that form a cluster. The pods are named NAME-0, NAME-1 and so on.
type StatefulSet struct {
	Name    string
	Service string // pod X has the host name X.Service
	Port    string // the peer port of every pod

	// Read asks the API server about the StatefulSet.
	Read func(context.Context) (Wanted, error)
	// Record stores the id of the cluster outside the pods' volumes. It fails if an id has been recorded since the given read.
	Record func(ctx context.Context, id ID, since Wanted) error
	// Locate asks the API server for the IP addresses of a pod. A pod that does not run has no address. Locate may be nil.
	Locate func(ctx context.Context, pod string) ([]netip.Addr, error)
}

// Wanted is what the API server says about a StatefulSet.
type Wanted struct {
	Replicas int
	Cluster  ID     // the recorded id; 0: none
	Version  string // of the record
}

// ConfigMap returns the name of the ConfigMap that records the id of the cluster.
func (s *StatefulSet) ConfigMap() string { return s.Name + "-cluster" }

// Pod returns the member that the pod with an ordinal is.
func (s *StatefulSet) Pod(ordinal int) Member {
	id := s.Name + "-" + strconv.Itoa(ordinal)
	return Member{ID: id, Addr: net.JoinHostPort(id+"."+s.Service, s.Port)}
}

// IsSurplus reports whether a member is a pod that so many replicas do not include. A StatefulSet without replicas only
// pauses, so it has no surplus.
func (s *StatefulSet) IsSurplus(id string, replicas int) bool {
	name, ordinal, ok := SplitPodName(id)
	return ok && name == s.Name && replicas > 0 && ordinal >= replicas
}

// SplitPodName returns the name of the StatefulSet and the ordinal in the name of a pod.
func SplitPodName(pod string) (set string, ordinal int, ok bool) {
	dash := strings.LastIndexByte(pod, '-')
	ordinal, err := strconv.Atoi(pod[dash+1:])
	if dash < 1 || err != nil || strconv.Itoa(ordinal) != pod[dash+1:] {
		return "", 0, false
	}
	return pod[:dash], ordinal, true
}
