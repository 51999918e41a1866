package hold

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// need says what the stand-in needs to answer a request.
type need int

const (
	needsStream  need = iota // it cannot answer
	needsNothing             // its empty stream gives the right answer
	wantsIndex               // the answer has numbers that it can guess
	needsIndex
)

// kind describes the requests whose names start with a prefix.
type kind struct {
	prefix  string
	need    need
	correct func(a *answer) error // turns the answer of the empty stream into that of the filled one; may be nil
	creates bool                  // a consumer, or updates it
	names   bool                  // the name of a stream follows the prefix, and then that of a consumer
}

var kinds = []kind{
	{prefix: "INFO", need: needsNothing},
	{prefix: "STREAM.NAMES", need: needsNothing},
	{prefix: "STREAM.LIST", need: wantsIndex, correct: correctAs((*answer).streamList)},
	{prefix: "STREAM.INFO.", need: wantsIndex, correct: correctAs((*answer).streamInfo)},
	{prefix: "STREAM.MSG.GET.", need: needsIndex, correct: correctAs((*answer).message)},
	{prefix: "CONSUMER.NAMES.", need: needsNothing},
	{prefix: "CONSUMER.LIST.", need: wantsIndex, correct: correctAs((*answer).consumerList)},
	{prefix: "CONSUMER.INFO.", need: wantsIndex, correct: correctAs((*answer).consumerInfo), names: true},
	{prefix: "CONSUMER.CREATE.", need: wantsIndex, correct: correctAs((*answer).consumerInfo), names: true, creates: true},
	{prefix: "CONSUMER.DURABLE.CREATE.", need: wantsIndex, correct: correctAs((*answer).consumerInfo), names: true, creates: true},
	{prefix: "CONSUMER.DELETE.", need: needsNothing, names: true},
	{prefix: "CONSUMER.PAUSE.", need: needsNothing, names: true},
	{prefix: "CONSUMER.MSG.NEXT.", need: needsNothing, names: true},
	{prefix: "CONSUMER.RESET.", need: needsStream, names: true},
	{prefix: "CONSUMER.UNPIN.", need: needsStream, names: true},
}

func kindOf(r *embedded.Request) kind {
	for _, k := range kinds {
		if strings.HasPrefix(r.Name, k.prefix) {
			return k
		}
	}
	return kind{}
}

// consumerOf returns the stream and the consumer that the subject of a request names, or "".
func consumerOf(r *embedded.Request) (stream, consumer string) {
	if k := kindOf(r); k.names {
		stream, consumer, _ = strings.Cut(r.Name[len(k.prefix):], ".")
		consumer, _, _ = strings.Cut(consumer, ".")
	}
	return stream, consumer
}

// answer is what the stand-in has said to a request.
type answer struct {
	ctx     context.Context
	standIn *standIn
	request *embedded.Request
	index   *backlog.Index // nil if the survey is late
	data    []byte
}

// correctAs returns a function that decodes an answer, lets correct change it, and encodes it again.
func correctAs[T any](correct func(*answer, *T) error) func(*answer) error {
	return func(a *answer) (err error) {
		var response T
		if err = json.Unmarshal(a.data, &response); err == nil {
			err = correct(a, &response)
		}
		if err == nil {
			a.data, err = json.Marshal(&response)
		}
		return err
	}
}

func (a *answer) streamList(response *server.JSApiStreamListResponse) error {
	for _, info := range response.Streams {
		a.describeStream(info)
	}
	return nil
}

func (a *answer) streamInfo(response *server.JSApiStreamInfoResponse) error {
	if response.StreamInfo == nil {
		return nil
	}
	var request server.JSApiStreamInfoRequest
	if json.Unmarshal(a.request.Data, &request) == nil && request.SubjectsFilter != "" {
		return errors.New("the survey does not list subjects")
	}
	a.describeStream(response.StreamInfo)
	return nil
}

// describeStream reports one message without an index, so that no client takes the stream for empty.
func (a *answer) describeStream(info *server.StreamInfo) {
	state := jetstream.StreamState{Msgs: 1, FirstSeq: 1, LastSeq: 1}
	if a.index != nil {
		state = a.index.State()
	}
	info.Config.Storage, info.Config.Replicas = server.FileStorage, max(a.standIn.config.Stream.Replicas, 1)
	info.State = server.StreamState{
		Msgs: state.Msgs, Bytes: state.Bytes, FirstSeq: state.FirstSeq, FirstTime: state.FirstTime, LastSeq: state.LastSeq,
		LastTime: state.LastTime, NumSubjects: int(state.NumSubjects), Consumers: info.State.Consumers,
	}
}

func (a *answer) message(response *server.JSApiMsgGetResponse) (err error) {
	var request server.JSApiMsgGetRequest
	if response.Error == nil || response.Error.ErrCode != uint16(server.JSNoMessageFoundErr) || json.Unmarshal(a.request.Data, &request) != nil {
		return nil
	}
	response.Error = nil
	if response.Message, err = a.index.Get(a.ctx, request); errors.As(err, &response.Error) {
		return nil
	}
	return err
}

func (a *answer) consumerList(response *server.JSApiConsumerListResponse) error {
	for _, info := range response.Consumers {
		a.describeConsumer(info)
	}
	return nil
}

func (a *answer) consumerInfo(response *server.JSApiConsumerInfoResponse) error {
	if response.ConsumerInfo != nil {
		a.describeConsumer(response.ConsumerInfo)
	}
	return nil
}

// describeConsumer reports one pending message without an index, so that no client believes that it has caught up.
func (a *answer) describeConsumer(info *server.ConsumerInfo) {
	if info.Config.DeliverPolicy != server.DeliverNew {
		info.NumPending = 1
	}
	info.PushBound = a.standIn.isHeard(info.Config.DeliverSubject)
	c := a.standIn.consumer(info.Name)
	if c == nil {
		return
	}
	info.Config.Replicas = c.declared.Config.Replicas
	if a.index != nil {
		first, pending := c.backlog(a.index)
		info.Delivered.Stream, info.AckFloor.Stream, info.NumPending = first-1, first-1, pending
	}
}
