package sdk_test

import (
	"context"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// pagedHost reads keys in pages, and says that it is at revision 1.
type pagedHost struct {
	sdk.Host
	sdk.KeyReader
}

func (pagedHost) KeyEventPage(context.Context, sdk.KeyRoot, sdk.KeySpan, int64, int64) (sdk.KeyEventPage, error) {
	return sdk.KeyEventPage{KeyEvents: sdk.KeyEvents{Revision: 1}}, nil
}

// wrapper leaves everything to the host behind it.
type wrapper struct{ sdk.Host }

func (w wrapper) WrappedHost() sdk.Host { return w.Host }

// rewriter is a wrapper with events of its own, at revision 2.
type rewriter struct {
	wrapper
	sdk.KeyReader
}

func (rewriter) KeyEvents(context.Context, sdk.KeyRoot, sdk.KeySpan, int64) (sdk.KeyEvents, error) {
	return sdk.KeyEvents{Revision: 2}, nil
}

func TestCompleteHostAsksTheFirstHostThatCan(t *testing.T) {
	for name, test := range map[string]struct {
		host     sdk.Host
		revision int64
		err      error
	}{
		"the host itself":                 {host: pagedHost{}, revision: 1},
		"behind two wrappers":             {host: wrapper{wrapper{pagedHost{}}}, revision: 1},
		"behind a complete host":          {host: sdk.Complete(pagedHost{}), revision: 1},
		"a wrapper that has no pages":     {host: rewriter{wrapper: wrapper{pagedHost{}}}, revision: 2},
		"behind a host that does not say": {host: wrapper{struct{ sdk.Host }{pagedHost{}}}, err: sdk.CodeUnimplemented},
	} {
		page, err := sdk.Complete(test.host).KeyEventPage(t.Context(), "/etcd", sdk.KeySpan{}, 1, 0)
		if page.Revision != test.revision || !errors.Is(err, test.err) {
			t.Errorf("%s: revision %d and error %v, want %d and %v", name, page.Revision, err, test.revision, test.err)
		}
	}
}
