package copier

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// startOver is the advice for a copy that cannot continue.
const startOver = "if you need none of Grove's keys, delete its etcd.root with 'grove deleteall', and copy again"

// notACopy returns the error for a difference between the stores.
func notACopy(difference error) error {
	return fmt.Errorf("the keys of Grove are no copy of this etcd, or a client or the end of a lease has changed them since: %w; %s",
		difference, startOver)
}

// compare returns the number of keys at a revision, or an error if the stores had different ones.
func compare(ctx context.Context, from, to side, revision int64, p *progress) (count int64, err error) {
	for theirs, ours := from.keys(revision), to.keys(revision); ; count++ {
		a, b := theirs.next(ctx, &err), ours.next(ctx, &err)
		switch {
		case err != nil, !a && !b:
			return count, err
		case !proto.Equal(theirs.current, ours.current):
			return count, notACopy(fmt.Errorf("at revision %d, etcd has %s and Grove has %s",
				revision, describe(theirs.current), describe(ours.current)))
		}
		p.count("compared %d of %d keys", count, theirs.total)
	}
}

func describe(kv *mvccpb.KeyValue) string {
	if kv == nil {
		return "no more keys"
	}
	return fmt.Sprintf("%q of revision %d", kv.GetKey(), kv.GetModRevision())
}
