package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// feedBatch is how many transactions are taken from the core at a time.
const feedBatch = 64

// feed shows what the change log holds after ?from=ZXID, up to now: one transaction a line, as JSON. A superuser gets all.
// An account that manages rules gets what it may read.
func (s *Server) feed(host sdk.Host) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		follow := s.follower(r, host)
		if follow == nil {
			askForLogin(w, r, "log in as an administrator, or as a user of auth.super, with basic authentication")
			return
		}
		digits, base := r.URL.Query().Get("from"), 10
		if rest, ok := strings.CutPrefix(digits, "0x"); ok { // as the commands and the logs print a zxid
			digits, base = rest, 16
		}
		from, err := strconv.ParseInt(digits, base, 64)
		if err != nil {
			http.Error(w, "from: must be a zxid", http.StatusBadRequest)
			return
		}
		s.tellFeed(w, r, host, follow, from)
	}
}

func (s *Server) tellFeed(w http.ResponseWriter, r *http.Request, host sdk.Host, follow func(sdk.Following) (sdk.Feed, error), from int64) {
	status, err := host.Status(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	feed, err := follow(sdk.Following{From: from, Paths: r.URL.Query()["path"]})
	if err != nil {
		http.Error(w, err.Error(), feedStatus(err))
		return
	}
	defer func() { _ = feed.Close() }() // it costs nothing to forget
	w.Header().Set("Content-Type", "application/x-ndjson")
	if err := writeFeed(r.Context(), w, feed, from, status.Last); err != nil {
		s.log.Info("the answer to a request for the change log is not complete", "error", err)
		panic(http.ErrAbortHandler) // the reader must not take it for the end
	}
}

func feedStatus(err error) int {
	if errors.Is(err, sdk.ErrCompacted) {
		return http.StatusGone
	}
	if errors.Is(err, sdk.ErrNotServing) {
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

// writeFeed writes the transactions up to the zxid to, which is that of one. The time limit counts for each batch, because
// the change log can have gigabytes.
func writeFeed(ctx context.Context, w http.ResponseWriter, feed sdk.Feed, from, to int64) error {
	out, got := json.NewEncoder(w), make([]sdk.Transaction, feedBatch)
	connection := http.NewResponseController(w)
	for seen := from; seen < to; {
		n, err := feed.Next(ctx, got)
		if err != nil {
			return err
		}
		_ = connection.SetWriteDeadline(time.Now().Add(writeTimeout)) // without it the first deadline stays
		for i := range got[:n] {
			if seen = got[i].Zxid; seen <= to && len(got[i].Changes) > 0 {
				if err := out.Encode(lineOf(&got[i])); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// transaction and change are how a line shows them; data is base64, as JSON has bytes.
type transaction struct {
	Zxid    int64    `json:"zxid"`
	Time    int64    `json:"time"` // milliseconds since the Unix epoch
	Session int64    `json:"session"`
	Changes []change `json:"changes"`
	note
}

// note has the fields of an sdk.Note.
type note struct {
	Message string     `json:"message,omitempty"`
	Marker  sdk.Marker `json:"marker,omitempty"`
	Reverts int64      `json:"reverts,omitempty"`
	BackTo  int64      `json:"back_to,omitempty"`
}

type change struct {
	Kind    string `json:"kind"` // created, changed, deleted, acl
	Path    string `json:"path"`
	Data    []byte `json:"data"`
	Version int32  `json:"version"`
	Owner   int64  `json:"owner,omitempty"`
}

func lineOf(t *sdk.Transaction) transaction {
	line := transaction{Zxid: t.Zxid, Time: t.Time, Session: t.Session}
	if t.Note != nil {
		line.note = note(*t.Note)
	}
	for _, c := range t.Changes {
		line.Changes = append(line.Changes, change{c.Kind.String(), c.Path, c.Data, c.Version, c.Owner})
	}
	return line
}
