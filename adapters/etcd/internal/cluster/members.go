package cluster

import (
	"context"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// Version is the release of etcd whose API the frontend follows. Clients choose features by it.
const Version = "3.7.0"

// Members implements pb.ClusterServer, without the requests that change a cluster.
type Members struct {
	pb.UnimplementedClusterServer
	Monitor *Monitor
	Store   *store.Store
	URL     string // of this member, for etcd's clients; its host may mean all interfaces
}

// Announce stores the URL of this member for the others, and removes those of former members. It returns the root.
func (s *Members) Announce(ctx context.Context) (seen store.Root, err error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	err = s.Store.Update(ctx, func(root *store.Root) error {
		seen = *root
		state, err := s.Monitor.host.Status(ctx)
		if err != nil {
			return store.Failure(err)
		}
		urls := s.urls(&state, root.Members)
		if maps.Equal(urls, root.Members) {
			return store.ErrUnchanged
		}
		root.Members = urls
		return nil
	})
	return seen, err
}

// urls returns the URLs of the present members that have one, by id. If this member listens on all interfaces, its URL gets
// the host at which the others reach it, unless that is loopback.
func (s *Members) urls(state *sdk.Status, announced map[string]string) map[string]string {
	urls := map[string]string{}
	for _, m := range state.Members {
		switch own := parse(s.URL); {
		case m.ID == state.NodeID && isAny(own.Hostname()) && !isLocal(hostOf(m.Addr)):
			urls[m.ID] = withHost(own, hostOf(m.Addr))
		case m.ID == state.NodeID:
			urls[m.ID] = s.URL
		case announced[m.ID] != "":
			urls[m.ID] = announced[m.ID]
		}
	}
	return urls
}

// MemberList implements pb.ClusterServer. As in etcd, a member that has never served has neither a name nor a client URL.
func (s *Members) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if r.GetLinearizable() {
		ctx, cancel := context.WithTimeout(ctx, store.Timeout)
		defer cancel()
		if _, err := s.Store.Sync(ctx); err != nil {
			return nil, err
		}
	}
	state, err := s.Monitor.host.Status(ctx)
	if err != nil {
		return nil, store.Failure(err)
	}
	peers := url.URL{Scheme: "http"}
	if measures, _ := s.Monitor.Measure(ctx); measures.PeerTLS {
		peers.Scheme = "https"
	}
	urls := s.urls(&state, s.Store.Shared().Members)
	response := &pb.MemberListResponse{Header: s.Monitor.Header(s.Store.Revision())}
	for _, m := range state.Members {
		peers.Host = m.Addr
		member := &pb.Member{ID: ID(m.ID), PeerURLs: []string{peers.String()}, IsLearner: m.Observer}
		if announced := urls[m.ID]; announced != "" {
			member.Name, member.ClientURLs = m.ID, clientURLs(&state, m, announced, calledAt(ctx))
		}
		response.Members = append(response.Members, member)
	}
	return response, nil
}

// clientURLs returns the URL of a member for a client that has reached this one at an address, or none.
func clientURLs(state *sdk.Status, of sdk.Member, announced, called string) []string {
	u, here := parse(announced), func(m sdk.Member) bool { return m.ID == state.NodeID && hostOf(m.Addr) == hostOf(of.Addr) }
	switch host := u.Hostname(); {
	case isLocal(host) && !isLocal(hostOf(of.Addr)) && !slices.ContainsFunc(state.Members, here):
		return nil // it would lead to another machine than the member's
	case !isAny(host):
		return []string{announced}
	case of.ID != state.NodeID: // its peer address is loopback, so it runs on this machine
		return []string{withHost(u, hostOf(called))}
	}
	u.Host = called // with the port, which a container's may not be
	return []string{u.String()}
}

// calledAt returns the host and port that a client has named, or else those at which its connection has arrived.
func calledAt(ctx context.Context) string {
	for _, named := range metadata.ValueFromIncomingContext(ctx, ":authority") {
		if u := parse("//" + named); u.Port() != "" && !isAny(u.Hostname()) {
			return u.Host
		}
	}
	if from, ok := peer.FromContext(ctx); ok && from.LocalAddr != nil {
		return from.LocalAddr.String()
	}
	return ""
}

// ListenURL returns the URL of a listener. It keeps a name in the configured address, because a certificate has that.
func ListenURL(scheme, configured string, listening net.Addr) string {
	u := &url.URL{Scheme: scheme, Host: listening.String()}
	if host := hostOf(configured); host != "" {
		return withHost(u, host)
	}
	return u.String()
}

// parse returns an empty URL for a text that is none.
func parse(text string) *url.URL {
	if u, err := url.Parse(text); err == nil {
		return u
	}
	return new(url.URL)
}

func withHost(u *url.URL, host string) string {
	return (&url.URL{Scheme: u.Scheme, Host: net.JoinHostPort(host, u.Port())}).String()
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// isAny reports whether a host means all interfaces.
func isAny(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// isLocal reports whether a host means something else on every machine.
func isLocal(host string) bool {
	return isAny(host) || net.ParseIP(host).IsLoopback() || strings.EqualFold(host, "localhost")
}
