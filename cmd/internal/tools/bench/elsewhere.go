package bench

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// errMissing is counted when a server does not show a write that another server has acknowledged.
var errMissing = errors.New("the new node was missing at another server")

// createElsewhere creates a node through one server and looks for it through the next one, again and again until the run is
// over. The time is that of the second request.
func (w *worker) createElsewhere(ctx context.Context) error {
	servers := w.run.config.Servers
	reader, err := dial(ctx, servers[(w.number+1)%len(servers)], w.run.config)
	if err != nil {
		return err
	}
	defer reader.CloseSession()
	for w.run.more() {
		w.made++
		path := fmt.Sprintf("%s/e%d-%d", w.run.field.root, w.number, w.made)
		if reply, err := w.conn.Do(w.run.field.create(path)); err != nil || reply.Code != sdk.OK {
			return errors.Join(err, reply.Code.Err())
		}
		reply, err := reader.Do(&sdk.Op{Kind: sdk.OpExists, Path: path})
		if err != nil {
			return err
		}
		w.times.add(reply.Took)
		if reply.Code == sdk.CodeNoNode {
			w.fail(errMissing)
		}
	}
	return nil
}
