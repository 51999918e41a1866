package bucket

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func zeros(size int) *bytes.Reader { return bytes.NewReader(make([]byte, size)) }

func TestUploadReadsOnePartAtATimeAndRepeatsARefusedPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := zeros(partSize + 7)
		var refused atomic.Bool
		var stored atomic.Int64
		b, s := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut && !refused.Swap(true) {
				if source.Len() != 7 {
					t.Error("Put read beyond the first part")
				}
				refuse(503, "SlowDown")(w, r)
				return
			}
			if r.Method == http.MethodPut {
				n, _ := io.Copy(io.Discard, r.Body)
				stored.Add(n)
			}
			accept(w, r)
		})
		if err := b.Put(t.Context(), "a", source); err != nil || stored.Load() != partSize+7 {
			t.Error(err, stored.Load())
		}
		s.wantRequests(t, "POST PUT1 PUT1 PUT2 POST")
	})
}

func TestTruncatedSourceLeavesNoObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for size, requests := range map[int]string{1: "", partSize + 1: "POST PUT1 DELETE"} {
			b, s := serve(t, accept)
			source := io.MultiReader(zeros(size), iotest.ErrReader(io.ErrUnexpectedEOF))
			wantError(t, b.Put(t.Context(), "a", source), "unexpected EOF")
			s.wantRequests(t, requests)
		}
	})
}

func TestCanceledUploadIsAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		b, s := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				cancel()
				<-t.Context().Done()
			}
			accept(w, r)
		})
		wantError(t, b.Put(ctx, "a", zeros(partSize)), "canceled")
		s.wantRequests(t, "POST PUT1 DELETE")
	})
}

func TestErrorWithStatus200IsNoConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") {
				refuse(200, "InvalidPart")(w, r)
				return
			}
			accept(w, r)
		})
		wantError(t, b.Put(t.Context(), "a", zeros(partSize)), "upload s3://backups/site/a: Not now (InvalidPart)")
		s.wantRequests(t, "POST PUT1 POST DELETE")
	})
}

func TestStalledUploadFailsAndSlowUploadSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s := serve(t, func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })
		wantError(t, b.Put(t.Context(), "a", zeros(1<<20)), "did not respond for 15s")
		s.wantRequests(t, "PUT PUT PUT PUT")

		b, s = serve(t, func(_ http.ResponseWriter, r *http.Request) {
			for err := error(nil); err == nil; _, err = io.CopyN(io.Discard, r.Body, 100<<10) {
				time.Sleep(stallTimeout / 2)
			}
		})
		if err := b.Put(t.Context(), "a", zeros(1<<20)); err != nil {
			t.Error(err)
		}
		s.wantRequests(t, "PUT")
	})
}
