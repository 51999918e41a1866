//go:build slow && linux

package owners

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// comparing are the requests that make a plan or a diff. They write their own nodes, because short lines cost the most.
var comparing = []request{
	{"HTTP: diff of a transaction", (*round).diffTransaction},
	{"HTTP: diffs of versions", (*round).diffVersions},
	{"HTTP: diffs of texts", (*round).diffTexts},
	{"HTTP: dry run of a copy over nodes", (*round).previewCopy},
	{"HTTP: dry run of an import", (*round).previewImport},
	{"HTTP: revert", (*round).revertDelete},
}

const columns = top + "/columns"

// column returns a text of very short lines, which all begin with a digit.
func (r *round) column(digit int) string {
	return strings.Repeat(fmt.Sprint(digit, "\n"), min(r.Volume, 800_000)/2+4)
}

// putColumns writes nodes below columns, until the member refuses a further node.
func (r *round) putColumns(ctx context.Context, dir string, count, digit int) error {
	for i := range count {
		_, err := r.session.Multi(ctx, sdk.Op{Kind: sdk.OpPut, Path: r.path(fmt.Sprint(columns, dir, "/", i)), Data: []byte(r.column(digit))})
		if err != nil && i == 0 {
			return err
		} else if err != nil {
			break
		}
	}
	return nil
}

// deleteColumns returns the zxid of the delete.
func (r *round) deleteColumns(ctx context.Context) (int64, error) {
	err := r.do(ctx, sdk.Op{Kind: sdk.OpDeleteTree, Path: r.path(columns)})
	return r.session.LastZxid(), err
}

// deleteNewColumns makes a transaction that deletes many columns.
func (r *round) deleteNewColumns(ctx context.Context) (int64, error) {
	if err := r.putColumns(ctx, "", 20, 0); err != nil {
		return 0, err
	}
	return r.deleteColumns(ctx)
}

func (r *round) diffTransaction(ctx context.Context, _ int) error {
	zxid, err := r.deleteNewColumns(ctx)
	if err != nil {
		return err
	}
	return r.overHTTP(ctx, "GET", fmt.Sprint("transaction?zxid=", zxid, "&path=", r.path(top)), nil)
}

func (r *round) revertDelete(ctx context.Context, _ int) error {
	zxid, err := r.deleteNewColumns(ctx)
	if err != nil {
		return err
	}
	defer r.deleteColumns(ctx)
	revert := object{"path": r.path(top), "zxid": zxid, "split": true, "allow_new_readers": true, "dry_run": true}
	previewErr := r.overHTTP(ctx, "POST", "revert", revert)
	revert["dry_run"] = false
	return errors.Join(previewErr, r.overHTTP(ctx, "POST", "revert", revert))
}

// concurrently sends a request many times at once.
func concurrently(send func() error) error {
	errs := make([]error, 16)
	var senders sync.WaitGroup
	for i := range errs {
		senders.Go(func() { errs[i] = send() })
	}
	senders.Wait()
	return errors.Join(errs...)
}

func (r *round) diffVersions(ctx context.Context, _ int) error {
	defer r.deleteColumns(ctx)
	if err := errors.Join(r.putColumns(ctx, "/versions", 1, 0), r.putColumns(ctx, "/versions", 1, 1)); err != nil {
		return err
	}
	return concurrently(func() error {
		return r.overHTTP(ctx, "GET", "diff?from=0&to=1&path="+r.path(columns+"/versions/0"), nil)
	})
}

func (r *round) diffTexts(ctx context.Context, _ int) error {
	return concurrently(func() error { return r.overHTTP(ctx, "POST", "diff", object{"before": r.column(0), "after": ""}) })
}

func (r *round) previewCopy(ctx context.Context, _ int) error {
	defer r.deleteColumns(ctx)
	if err := errors.Join(r.putColumns(ctx, "/from", 8, 0), r.putColumns(ctx, "/to", 8, 1)); err != nil {
		return err
	}
	return r.overHTTP(ctx, "POST", "copy", object{
		"from": r.path(columns + "/from"), "to": r.path(columns + "/to"), "overwrite": true, "split": true, "dry_run": true,
	})
}

func (r *round) previewImport(ctx context.Context, _ int) error {
	defer r.deleteColumns(ctx)
	if err := r.putColumns(ctx, "", 20, 0); err != nil {
		return err
	}
	file := each(20, func(i int) string { return object{"path": r.path(fmt.Sprint(columns, "/", i)), "data": "1"}.String() })
	return r.overHTTP(ctx, "POST", "import", object{"data": "[" + strings.Join(file, ",") + "]", "overwrite": true, "dry_run": true})
}
