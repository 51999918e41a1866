package views

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// slowLog is a host whose feeds search one transaction in a millisecond.
type slowLog struct {
	sdk.Host
	sdk.IdentityReader
	last, acl int64 // the zxids of the last transaction, and of the change of an ACL
	searched  int64
}

type slowFeed struct {
	sdk.Feed
	log *slowLog
	at  int64
}

func (l *slowLog) Status(context.Context) (sdk.Status, error) { return sdk.Status{Last: l.last}, nil }

func (l *slowLog) FollowAs(_ context.Context, _ []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	return &slowFeed{log: l, at: want.From}, nil
}

func (f *slowFeed) Close() error { return nil }

func (f *slowFeed) Next(_ context.Context, into []sdk.Transaction) (int, error) {
	time.Sleep(time.Millisecond)
	f.at++
	f.log.searched++
	into[0] = sdk.Transaction{Zxid: f.at}
	if f.at == f.log.acl {
		into[0].Changes = []sdk.Change{{Kind: sdk.ACLChanged, Path: "/app/a"}}
	}
	return 1, nil
}

// Two copies of one login catch up at different places. The search takes longer than a client waits for a reply.
func TestCopiesSearchEachTransactionOnceForACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &slowLog{last: 10_000, acl: 10_001}
		w := newView(t.Context(), Config{Host: log}, nil)
		check := func(path string, after int64) error {
			for {
				began := time.Now()
				err := w.checkLaterACLs(readable{path: path}, after)
				if took := time.Since(began); took > 2*time.Second {
					t.Fatalf("a request takes %v", took)
				}
				if !errors.Is(err, errUnfinished) {
					return err
				}
			}
		}
		for after := int64(0); after < 5000; after += 100 {
			if err := errors.Join(check("/app", 5000+after), check("/app", after)); err != nil {
				t.Fatal(err)
			}
		}
		if log.searched > 11_000 {
			t.Errorf("the copies have searched %d of %d transactions", log.searched, log.last)
		}
		log.last += 10
		if err := check("/other", 9000); err != nil {
			t.Errorf("a copy of another subtree gets %v", err)
		}
		if err := check("/app", log.acl); err != nil {
			t.Errorf("a copy that is beyond the ACL gets %v", err)
		}
		for range 2 {
			if err := check("/app", 9000); !errors.Is(err, errLaterACL) {
				t.Errorf("a copy that is behind the ACL gets %v", err)
			}
		}
	})
}
