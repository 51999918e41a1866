package plugin

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// delivery is a decoded frame, with what it cost its sender's window. It has something frequent, or a frame.
type delivery struct {
	id           uint64
	cost         int
	submit       *submission
	messages     []sdk.Message
	transactions []sdk.Transaction
	frame        *pluginpb.Frame
}

// submission is an operation of a session.
type submission struct {
	cookie uint64
	op     sdk.Op
}

// encode makes the bytes of a frame; their number is what the frame costs a window.
func encode(frame *pluginpb.Frame) ([]byte, error) {
	encoded, err := proto.Marshal(frame)
	if err != nil {
		return nil, fmt.Errorf("encode frame: %w", err)
	}
	return limited(encoded)
}

// limited refuses a frame that the peer would refuse.
func limited(encoded []byte) ([]byte, error) {
	if len(encoded) > maxFrame {
		return nil, fmt.Errorf("frame of %d bytes, more than %d", len(encoded), maxFrame)
	}
	return encoded, nil
}

func encodeSubmit(id, cookie uint64, o *sdk.Op) ([]byte, error) {
	if encoded := encodeFrequentSubmit(id, cookie, o); encoded != nil {
		return limited(encoded)
	}
	return encode(&pluginpb.Frame{Id: id, Body: &pluginpb.Frame_Submit{Submit: &pluginpb.Submit{Cookie: cookie, Op: op(o)}}})
}

func encodeMessages(id uint64, list []sdk.Message) ([]byte, error) {
	if encoded := encodeFrequentMessages(id, list); encoded != nil {
		return limited(encoded)
	}
	messages := make([]*pluginpb.Message, len(list))
	for i := range list {
		messages[i] = message(&list[i])
	}
	return encode(&pluginpb.Frame{Id: id, Body: &pluginpb.Frame_Messages{Messages: &pluginpb.Messages{Messages: messages}}})
}

// decode reads a frame of the peer. The result may refer to encoded.
func decode(encoded []byte) (delivery, error) {
	if d, ok := decodeFrequent(encoded); ok {
		return d, nil
	}
	return decodeAny(encoded)
}

// decodeAny reads a frame with the generated code.
func decodeAny(encoded []byte) (delivery, error) {
	frame := new(pluginpb.Frame)
	if err := proto.Unmarshal(encoded, frame); err != nil {
		return delivery{}, fmt.Errorf("decode frame: %w", err)
	}
	d := delivery{id: frame.GetId(), cost: len(encoded)}
	if submit := frame.GetSubmit(); submit != nil {
		d.submit = &submission{submit.GetCookie(), opOf(submit.GetOp())}
	} else {
		d.frame = frame
	}
	return d, nil
}
