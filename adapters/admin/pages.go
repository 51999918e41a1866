package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// pages is every address there is.
func (s *Server) pages(host sdk.Host) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", (&readiness{
		host: host, remarks: s.cfg.Remarks, hasUnread: s.cfg.HasUnreadChanges, checkFrontends: s.checkFrontends,
	}).serve)
	mux.HandleFunc("GET /metrics", s.metrics)
	mux.HandleFunc("GET /status", s.status(host))
	if s.cfg.Vitals != nil {
		mux.HandleFunc("GET /vitals", s.vitals)
	}
	mux.HandleFunc("GET /validators", s.validators)
	mux.HandleFunc("GET /validators/denials", func(w http.ResponseWriter, _ *http.Request) {
		s.show(w, append([]sdk.Denial{}, s.cfg.Denials()...)) // none is [], not null
	})
	if s.cfg.Uses != nil {
		mux.HandleFunc("GET /uses", s.uses)
	}
	if s.cfg.DenialCounts != nil {
		mux.HandleFunc("GET /validators/denials/counts", s.denialCounts)
	}
	if s.cfg.ClusterDenials != nil {
		mux.HandleFunc("GET /validators/denials/cluster", s.clusterDenials)
	}
	mux.HandleFunc("GET /feed", s.feed(host))
	mux.HandleFunc("GET /top", s.top)
	if s.cfg.Profiles != nil {
		mux.HandleFunc("GET /debug/pprof/", s.profiles)
		mux.HandleFunc("POST /debug/pprof/symbol", s.profiles)
		mux.HandleFunc("POST /debug/pprof/nats/symbol", s.profiles)
	}
	mux.HandleFunc("GET /commands", s.listCommands)
	mux.HandleFunc("GET /commands/{name}", s.command(host))
	return mux
}

// overview is the sdk.Status of a node and its frontends.
type overview struct {
	Node      string   `json:"node"`
	Instance  string   `json:"instance,omitempty"` // of the process
	Role      sdk.Role `json:"role"`
	Leader    string   `json:"leader"` // "" for none known
	Term      uint64   `json:"term"`
	Zxid      int64    `json:"zxid"`
	Floor     int64    `json:"floor"` // of the changes in memory: `validator replay` starts there
	DiskFloor int64    `json:"disk_floor"`
	Last      int64    `json:"last"`
	Nodes     int64    `json:"nodes"`
	Sessions  int64    `json:"sessions"`
	Watches   int64    `json:"watches"`
	Serving   bool     `json:"serving"`
	Why       string   `json:"why,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`
	Members   []member `json:"members"`
	Frontends any      `json:"frontends"`
}

// member is a node of the cluster.
type member struct {
	ID       string `json:"id"`
	Peer     string `json:"peer"`
	Clients  string `json:"clients,omitempty"`
	Observer bool   `json:"observer,omitempty"`
}

// membersOf lists the members. Those that have announced no address for clients are asked where they listen.
func membersOf(ctx context.Context, host sdk.Host, status *sdk.Status) []member {
	listens := make(map[string]string)
	if slices.ContainsFunc(status.Members, func(m sdk.Member) bool { return m.Clients == "" }) {
		for _, m := range host.MemberStates(ctx) {
			listens[m.ID] = m.Clients
		}
	}
	list := make([]member, len(status.Members))
	for i, m := range status.Members {
		list[i] = member{ID: m.ID, Peer: m.Addr, Clients: cmp.Or(m.Clients, listens[m.ID]), Observer: m.Observer}
	}
	return list
}

func (s *Server) status(host sdk.Host) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		status, err := host.Status(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		s.show(w, overview{
			Node: status.NodeID, Instance: s.cfg.Instance, Role: status.Role, Leader: status.Leader, Term: status.Term,
			Zxid: status.Zxid, Floor: max(status.Floor, status.InMemory), DiskFloor: status.Floor, Last: status.Last,
			Nodes: status.Nodes, Sessions: status.Sessions, Watches: status.Watches,
			Serving: status.Serving, Why: status.Why, Warnings: status.Warnings,
			Members: membersOf(r.Context(), host, &status), Frontends: s.frontendsFor(r),
		})
	}
}

// show writes v as JSON, whole or not at all.
func (s *Server) show(w http.ResponseWriter, v any) {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		s.log.Error("a page cannot be written as JSON", "error", err)
		http.Error(w, "internal error: the log of the server has the reason", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if _, err := w.Write(append(text, '\n')); err != nil {
		s.log.Debug("the client did not read the whole answer", "error", err)
	}
}
