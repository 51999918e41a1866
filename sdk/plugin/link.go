package plugin

import (
	"context"
	"fmt"
	"iter"
	"runtime"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// packets is a gRPC stream or a socket, of either side. One goroutine sends while one other receives.
type packets interface {
	Send(*pluginpb.Packet) error
	Recv() (*pluginpb.Packet, error)
}

// link is one end of an Attach stream: frames from many goroutines, packed and written by one.
type link struct {
	packets packets
	wake    chan struct{} // holds a token when queue or err has changed
	whole   assembly      // used by the reader alone

	received, sent *atomic.Int64 // bytes of frames

	mu     sync.Mutex // guards what follows
	queue  [][]byte   // encoded frames
	queued int        // bytes in queue
	room   chan struct{}
	err    error
}

func newLink(p packets) *link {
	return &link{
		packets: p, wake: make(chan struct{}, 1), room: make(chan struct{}), received: new(atomic.Int64), sent: new(atomic.Int64),
	}
}

// send puts an encoded frame into the queue; it waits while the queue is full. The error is that of close, or what
// ctx says; then the frame was not sent.
func (l *link) send(ctx context.Context, encoded []byte) error {
	for {
		room, err := l.put(encoded)
		if room == nil || err != nil {
			return err
		}
		select {
		case <-room:
		case <-ctx.Done():
		}
		if ctx.Err() != nil { // also if room has come at the same time
			return context.Cause(ctx)
		}
	}
}

// awaitRoom waits while the queue is full, so that a large frame is not encoded only to wait. Its error is that of ctx.
func (l *link) awaitRoom(ctx context.Context) error {
	for {
		l.mu.Lock()
		full, room := l.queued >= maxQueued && l.err == nil, l.room
		l.mu.Unlock()
		if !full {
			return nil
		}
		select {
		case <-room:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// put returns a channel to wait for when the queue is full, nil when the frame is in it.
func (l *link) put(encoded []byte) (<-chan struct{}, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, l.err
	}
	if l.queued >= maxQueued {
		return l.room, nil
	}
	l.queue = append(l.queue, encoded)
	l.queued += len(encoded)
	l.sent.Add(int64(len(encoded)))
	nudge(l.wake)
	return nil, nil
}

// tell sends a small frame that has no window of its own.
func (l *link) tell(ctx context.Context, frame *pluginpb.Frame) error {
	encoded, err := encode(frame)
	if err != nil {
		return err
	}
	return l.send(ctx, encoded)
}

// close ends write once the queue is empty, and makes every later send return err.
func (l *link) close(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return
	}
	l.err = err
	close(l.room)
	nudge(l.wake)
}

// take waits for frames; none says that the link is closed.
func (l *link) take() [][]byte {
	for {
		l.mu.Lock()
		frames, full, err := l.queue, l.queued >= maxQueued, l.err
		l.queue, l.queued = nil, 0
		if full && err == nil {
			close(l.room)
			l.room = make(chan struct{})
		}
		l.mu.Unlock()
		if len(frames) > 0 || err != nil {
			return frames
		}
		<-l.wake
		runtime.Gosched() // the goroutines that can run add their frames first, and one system call sends them all
	}
}

// write sends what is queued until the link is closed or the stream fails.
func (l *link) write() error {
	for {
		frames := l.take()
		if len(frames) == 0 {
			return nil
		}
		for packet := range pack(frames) {
			if err := l.packets.Send(packet); err != nil {
				return err
			}
		}
	}
}

// read hands every frame to handle, which must not wait, until the stream ends or handle finds a fault in it.
func (l *link) read(handle func(delivery) error) error {
	for {
		packet, err := l.packets.Recv()
		if err != nil {
			return err
		}
		if err := l.whole.add(packet, func(encoded []byte) error {
			l.received.Add(int64(len(encoded)))
			d, err := decode(encoded)
			if err != nil {
				return err
			}
			return handle(d)
		}); err != nil {
			return err
		}
	}
}

// elementOverhead is what an element of a packet takes beside its bytes, at most.
const elementOverhead = 8

// pack lays encoded frames into packets of at most packetSize. A frame that does not fit is cut, and goes on as
// the first element of the next packet.
func pack(frames [][]byte) iter.Seq[*pluginpb.Packet] {
	return func(yield func(*pluginpb.Packet) bool) {
		packet, room := &pluginpb.Packet{}, packetSize
		for _, frame := range frames {
			for len(frame)+elementOverhead > room {
				cut := max(room-elementOverhead, 0)
				packet.Frames, packet.More = append(packet.Frames, frame[:cut]), true
				if !yield(packet) {
					return
				}
				packet, room, frame = &pluginpb.Packet{}, packetSize, frame[cut:]
			}
			packet.Frames = append(packet.Frames, frame)
			room -= len(frame) + elementOverhead
		}
		if len(packet.Frames) > 0 {
			yield(packet)
		}
	}
}

// assembly puts cut frames together again.
type assembly struct {
	part []byte
	hold sdk.Hold // has the size of part; nil in a plugin
}

func (a *assembly) keep(part []byte) {
	if a.part = part; a.hold != nil {
		a.hold.Note(sdk.ForRequest, len(part))
	}
}

// add calls handle with every frame that the packet completes.
func (a *assembly) add(packet *pluginpb.Packet, handle func(encoded []byte) error) error {
	for i, element := range packet.GetFrames() {
		if len(a.part)+len(element) > maxFrame {
			return fmt.Errorf("frame of more than %d bytes", maxFrame)
		}
		if packet.GetMore() && i == len(packet.GetFrames())-1 {
			a.keep(append(a.part, element...))
			return nil
		}
		if len(a.part) > 0 {
			element = append(a.part, element...)
			a.keep(nil)
		}
		if err := handle(element); err != nil {
			return err
		}
	}
	return nil
}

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
