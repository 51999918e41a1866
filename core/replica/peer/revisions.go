package peer

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// maxRevisionsAnswer limits the earlier revisions in one answer, in bytes.
const maxRevisionsAnswer = 256 << 20

// AskRevisions works like AskFrontends, for earlier revisions of keys. The error is errors.ErrUnsupported if the member has
// release 0.3.0.
func (p *Port) AskRevisions(ctx context.Context, m cluster.Member, request []byte) ([]byte, error) {
	answer, err := p.exchange(ctx, kindRevisions, m, request, maxRevisionsAnswer)
	if refusal, ok := errors.AsType[*refusalError](err); ok && refusal.reply.Text == unknownKindText {
		return nil, errors.ErrUnsupported
	}
	return answer, err
}
