package gateway

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

// maxEncoded is about the largest part of a message that is encoded at once, which is one value.
const maxEncoded = 2 << 20

// A message of a stream stands between these texts.
const resultStart, resultEnd = `{"result":`, "}\n"

// encodingMemory returns about the bytes that a message of a size takes while it is encoded part by part.
func encodingMemory(size int) int { return size + min(size, maxEncoded)*(jsonGrowth-1) }

// writeReply waits until there is room for the only reply of a call, and writes it.
func writeReply(ctx context.Context, w io.Writer, message proto.Message) error {
	size := proto.Size(message)
	sent, err := client.CallOf(ctx).Reply(ctx, encodingMemory(size))
	if err != nil {
		return err
	}
	defer sent()
	if size > largeMessage {
		return writeInParts(w, message)
	}
	_, err = w.Write(encode(message))
	return err
}

// writeResult waits until there is room for a message of a stream, and writes its line with one call. HTTP/1 then sends one
// chunk, which clients such as etcd3gw decode by itself.
func writeResult(ctx context.Context, w io.Writer, message proto.Message) error {
	call, size := client.CallOf(ctx), proto.Size(message)
	var length byteCounter // of the JSON of a large message
	if size > largeMessage {
		if err := call.Reserve(ctx, encodingMemory(size)); err != nil {
			return err
		}
		_ = writeInParts(&length, message) // the counter never fails
	}
	sent, err := call.Reply(ctx, encodingMemory(size)+int(length))
	if err != nil {
		return err
	}
	defer sent()
	_, err = w.Write(resultLine(message, int(length)))
	return err
}

// resultLine returns the line for a message of a stream. The length is that of a large message's JSON, and otherwise 0.
func resultLine(message proto.Message, length int) []byte {
	if length == 0 {
		return slices.Concat([]byte(resultStart), encode(message), []byte(resultEnd))
	}
	line := bytes.NewBuffer(make([]byte, 0, len(resultStart)+length+len(resultEnd)))
	line.WriteString(resultStart)
	_ = writeInParts(line, message) // the buffer never fails
	line.WriteString(resultEnd)
	return line.Bytes()
}

// writeInParts writes the JSON of a large message.
func writeInParts(w io.Writer, message proto.Message) error {
	buffered := bufio.NewWriterSize(w, client.Small)
	writeLarge(buffered, message.ProtoReflect())
	return buffered.Flush()
}

// byteCounter is an io.Writer that only counts.
type byteCounter int

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}
