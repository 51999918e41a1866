// Package profiling serves Go's profiles of the server and of its NATS process, in the form that 'go tool pprof' reads.
//
// It checks no login: the admin port does. The server passes a request for the NATS process on as HTTP, over a connection of
// its relay.
package profiling

import (
	"fmt"
	"net/http"
	"net/http/pprof"
	"strconv"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
)

const (
	serverPath = "/debug/pprof/"
	natsPath   = serverPath + "nats/"

	maxSeconds  = 300         // of one profile
	sendTimeout = time.Minute // beyond those seconds; it includes the 30 s of a processor profile that names none
	maxBody     = 1 << 20     // bytes of addresses whose names pprof asks for
)

// Pages returns the handler for all below /debug/pprof/. relay is nil if the server has no NATS process.
func Pages(relay *nats.Relay) http.Handler {
	mux := http.NewServeMux()
	mux.Handle(serverPath, ownPages(serverPath))
	mux.Handle(natsPath, natsProxy(relay))
	return http.MaxBytesHandler(limitTime(mux), maxBody)
}

// ownPages returns the profiles of this process below a path. It leaves out the command line, which can have passwords.
func ownPages(path string) http.Handler {
	mux := http.NewServeMux()
	for _, name := range []string{"heap", "allocs", "goroutine"} {
		mux.Handle(path+name, pprof.Handler(name))
	}
	mux.HandleFunc(path+"profile", pprof.Profile)
	mux.HandleFunc(path+"trace", pprof.Trace)
	mux.HandleFunc(path+"symbol", pprof.Symbol) // pprof asks it about addresses without a name, as in a validator
	mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, http.StatusNotFound, "the profiles below "+path+" are profile, heap, allocs, goroutine and trace")
	})
	return mux
}

// limitTime checks the parameter seconds, and gives the answer that much more time.
func limitTime(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := r.URL.Query().Get("seconds")
		seconds, err := strconv.Atoi(text)
		if text != "" && (err != nil || seconds < 1 || seconds > maxSeconds) {
			refuse(w, http.StatusBadRequest, fmt.Sprintf("seconds: must be a whole number from 1 to %d", maxSeconds))
			return
		}
		deadline := time.Now().Add(time.Duration(seconds)*time.Second + sendTimeout)
		_ = http.NewResponseController(w).SetWriteDeadline(deadline) // it fails only if the connection is closed
		next.ServeHTTP(w, r)
	})
}

// refuse sends an error with the header that makes pprof print its text.
func refuse(w http.ResponseWriter, status int, why string) {
	w.Header().Set("X-Go-Pprof", "1")
	http.Error(w, why, status)
}
