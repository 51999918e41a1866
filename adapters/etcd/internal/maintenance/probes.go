package maintenance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// check is a part of /readyz or /livez, under etcd's name.
type check struct {
	name  string
	run   func(context.Context) error
	alias func(url.Values) bool // reports whether a query leaves the check out in the words of /health; may be nil
}

func (c check) isExcluded(query url.Values) bool {
	return slices.Contains(query["exclude"], c.name) || c.alias != nil && c.alias(query)
}

func wantsSerializable(query url.Values) bool { return query.Get("serializable") == "true" }

func excludesAlarm(query url.Values, kind pb.AlarmType) bool {
	return slices.Contains(query["exclude"], kind.String())
}

// HandleProbes adds /health, /readyz and /livez to a mux, and a page below the last two for each of their checks.
func (s *Service) HandleProbes(mux *http.ServeMux) {
	pass := func(context.Context) error { return nil }
	mux.HandleFunc("GET /health", s.serveHealth)
	handleChecks(mux, "/livez", check{name: "serializable_read", run: pass}) // a restart mends no outage
	handleChecks(mux, "/readyz",
		check{"data_corruption", s.checkData, func(query url.Values) bool { return excludesAlarm(query, pb.AlarmType_CORRUPT) }},
		check{name: "serializable_read", run: s.checkLocalRead},
		check{"linearizable_read", s.checkLinearizableRead, wantsSerializable},
		check{name: "non_learner", run: pass}, // unlike a learner, an observer answers all requests
	)
}

func handleChecks(mux *http.ServeMux, path string, all ...check) {
	mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		serveChecks(w, r, slices.DeleteFunc(slices.Clone(all), func(c check) bool { return c.isExcluded(query) })...)
	})
	for _, c := range all {
		mux.HandleFunc("GET "+path+"/"+c.name, func(w http.ResponseWriter, r *http.Request) { serveChecks(w, r, c) })
	}
}

// serveChecks answers "ok", or 503 with a line for each check. With ?verbose, the lines also precede "ok".
func serveChecks(w http.ResponseWriter, r *http.Request, checks ...check) {
	ctx, cancel := context.WithTimeout(r.Context(), store.Timeout)
	defer cancel()
	var lines strings.Builder
	failed := false
	for _, c := range checks {
		if err := c.run(ctx); err != nil {
			failed = true
			fmt.Fprintf(&lines, "[-]%s failed: %s\n", c.name, status.Convert(err).Message())
		} else {
			fmt.Fprintf(&lines, "[+]%s ok\n", c.name)
		}
	}
	if failed {
		http.Error(w, lines.String(), http.StatusServiceUnavailable)
		return
	}
	if !r.URL.Query().Has("verbose") {
		lines.Reset()
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	fmt.Fprintf(w, "%sok\n", &lines)
}

// checkData fails if this member's data differs from that of the others.
func (s *Service) checkData(ctx context.Context) error {
	raised, err := s.alarms(ctx, pb.AlarmType_CORRUPT)
	if len(raised) > 0 {
		return errors.New("alarm activated: " + pb.AlarmType_CORRUPT.String())
	}
	return err
}

// checkLocalRead fails unless this member can read its own keys, for which it needs no leader.
func (s *Service) checkLocalRead(ctx context.Context) error {
	if outage, _ := s.Monitor.Outages.Current(); outage != sdk.NoOutage && outage != sdk.OutageStopping && !outage.Leaderless() {
		return outage
	}
	_, err := s.Store.Status(ctx)
	return err
}

// checkLinearizableRead fails unless this member serves, and has all that the cluster has acknowledged.
func (s *Service) checkLinearizableRead(ctx context.Context) error {
	if outage, _ := s.Monitor.Outages.Current(); outage != sdk.NoOutage {
		return outage
	}
	_, err := s.Store.Sync(ctx)
	return err
}

// serveHealth answers /health with 200 or 503.
func (s *Service) serveHealth(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	answer := map[string]string{"health": "true", "reason": s.whyUnhealthy(r)}
	if answer["reason"] != "" {
		answer["health"] = "false"
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(answer) // fails only if the client is gone
}

// whyUnhealthy returns "" if there is no alarm, and a linearizable read succeeds. The query can leave out both.
func (s *Service) whyUnhealthy(r *http.Request) string {
	ctx, cancel := context.WithTimeout(r.Context(), store.Timeout)
	defer cancel()
	query := r.URL.Query()
	alarms, err := s.alarms(ctx, pb.AlarmType_NONE)
	for _, a := range alarms {
		if !excludesAlarm(query, a.Alarm) {
			return "ALARM " + a.Alarm.String()
		}
	}
	if err == nil && !wantsSerializable(query) && !slices.Contains(query["exclude"], "linearizable_read") {
		err = s.checkLinearizableRead(ctx)
	}
	return status.Convert(err).Message()
}
