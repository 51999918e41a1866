package watch

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/adapters/etcd/internal/events"
	"github.com/grove-coordination/grove/adapters/etcd/internal/kv"
	"github.com/grove-coordination/grove/sdk"
)

// prepared has the events of a batch for all watchers with the same options.
type prepared struct {
	options  *pb.WatchCreateRequest // nil in the zero value
	messages []*mvccpb.Event
	encoded  []byte // the field Events of a response; nil if each response encodes the messages itself
}

// prepare returns the events of a batch as a watcher wants them.
func (s *stream) prepare(w *watcher, batch *events.Batch) prepared {
	p := prepared{options: w.request, messages: w.messages(batch.Events)}
	if s.protobuf && len(batch.Watchers) > 1 {
		p.encoded, _ = proto.Marshal(&pb.WatchResponse{Events: p.messages}) // fails only for strings, and events have none
	}
	return p
}

func (p *prepared) suits(w *watcher) bool {
	return p.options != nil && p.options.GetPrevKv() == w.request.GetPrevKv() && slices.Equal(p.options.GetFilters(), w.request.GetFilters())
}

// messages returns the events that pass the filters of the watcher.
func (w *watcher) messages(all []sdk.KeyEvent) []*mvccpb.Event {
	messages := make([]*mvccpb.Event, 0, len(all))
	for _, e := range all {
		event, filter := &mvccpb.Event{Type: mvccpb.Event_PUT, Kv: kv.Message(&e.Key)}, pb.WatchCreateRequest_NOPUT
		if e.Key.Writes == 0 {
			event.Type, filter = mvccpb.Event_DELETE, pb.WatchCreateRequest_NODELETE
		}
		if w.request.GetPrevKv() {
			event.PrevKv = kv.Message(e.Previous)
		}
		if !slices.Contains(w.request.GetFilters(), filter) {
			messages = append(messages, event)
		}
	}
	return messages
}
