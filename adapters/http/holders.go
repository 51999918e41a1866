package http

import (
	"bytes"

	"github.com/grove-coordination/grove/adapters/http/internal/lock"
	"github.com/grove-coordination/grove/sdk"
)

// holder is the holder of a lock, or the leader of an election, in an answer.
type holder struct {
	Node  string `json:"node"`
	Token int64  `json:"token"`
	Lease string `json:"lease,omitempty"`
	shown
}

// lockState is the answer to a read of a lock, and the data of the event leader.
type lockState struct {
	Path    string  `json:"path"`
	Holder  *holder `json:"holder"`            // null if the lock is free
	Waiting *int    `json:"waiting,omitempty"` // not in an event
}

func stateOf(path string, h lock.Holder) lockState {
	if h.Node == "" {
		return lockState{Path: path}
	}
	return lockState{Path: path, Holder: &holder{h.Node, h.Token, leaseID(h.Lease), show(h.Data, false)}}
}

// getHolder includes every acknowledged write, also without the parameter sync.
func (l locks) getHolder(c *call, path string) (any, error) {
	var h lock.Holder
	err := onLock(c, lock.Contender{Path: path}, func(s lock.Session) (err error) {
		h, err = lock.Read(c.ctx, s, path)
		return err
	})
	state := stateOf(path, h)
	state.Waiting = &h.Waiting
	return state, err
}

// observe sends the leader as a server-sent event, and again whenever the leader or its data has changed. When the server
// can no longer know the leader, it sends the event unavailable and ends the stream.
func (l locks) observe(c *call, path string) (any, error) {
	ctx, leave := c.lasting()
	defer leave()
	var last []byte // the data of the last event
	err := onLock(c.until(ctx), lock.Contender{Path: path}, func(s lock.Session) error {
		return lock.Observe(ctx, s, path, heartbeat, func(h lock.Holder) error {
			if err := c.account.charge(ctx, sdk.ForWork, replyFactor*len(h.Data)); err != nil {
				return err
			}
			state, err := c.account.marshal(ctx, stateOf(path, h))
			if err != nil {
				return err
			}
			if last == nil {
				c.beginEvents()
			}
			event := ":\n\n" // a comment keeps the connection in use
			if !bytes.Equal(state, last) {
				if err := c.account.keep(ctx, sdk.ForWork, len(state)-len(last)); err != nil {
					return err
				}
				event, last = "event: leader\ndata: "+string(state)+"\n\n", state
			}
			return c.writeEvents([]byte(event))
		})
	})
	if ctx.Err() != nil {
		err = sentAway(ctx)
	}
	if last == nil {
		return nil, err
	}
	c.askToReconnect(explained(err))
	return nil, nil
}
