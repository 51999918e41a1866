package backup

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// baseRefuser refuses the first uploads of a base, as a proxy with a size limit does.
type baseRefuser struct {
	*fakeBucket
	refusals atomic.Int32
}

func (b *baseRefuser) Put(ctx context.Context, name string, content io.Reader) error {
	if strings.HasSuffix(name, ".grove") && b.refusals.Add(-1) >= 0 {
		return errors.New("the object is too large")
	}
	return b.fakeBucket.Put(ctx, name, content)
}

func TestBucketThatRefusesBasesGetsThemLessOften(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		b := new(baseRefuser)
		b.fakeBucket, _ = newBucket()
		b.refusals.Store(3)
		store, begun := storage.InBucket(context.Background(), b), time.Now()
		f := follow(t, s, Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Pause: retry / 10})
		f.awaitNote("is complete", 1)
		if took := time.Since(begun); took < (1+2+4)*retry {
			t.Errorf("the server has sent 4 bases within %v", took)
		}
		last := s.write("last")
		f.end()
		wantRestores(t, must(offline.OpenInBucket(store, prefix)), last)
	})
}
