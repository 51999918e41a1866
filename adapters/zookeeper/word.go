package zookeeper

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/monitor"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
)

// spelled is the four-letter word that a connection began with: as the length of a frame it is far over the limit.
func spelled(err error) (text string, ok bool) {
	frame := new(wire.FrameError)
	if !errors.As(err, &frame) {
		return "", false
	}
	text = string(binary.BigEndian.AppendUint32(nil, uint32(frame.Length)))
	return text, monitor.IsWord(text)
}

// errWord is why a connection ends that asked a four-letter word.
var errWord = errors.New("answered a four-letter word")

// lingerTime is how long a client may take to close after the answer. Closing first would throw away what it has not read
// yet, when it has sent more than the word, such as a line end.
const lingerTime = time.Second

// answer says what a four-letter word asks for. It never returns nil.
func (c *conn) answer(ctx context.Context, host sdk.Host, text string) error {
	reply := c.server.monitor.Answer(ctx, host, text, c.stats)
	c.server.retire(c)
	c.out.encoded.Note(sdk.ForReply, 2*len(reply)) // the text and its bytes
	if err := c.out.send([]byte(reply)); err != nil {
		return fmt.Errorf("%s: %w", text, err)
	}
	c.out.encoded.Note(sdk.ForReply, 0)
	if half, ok := c.socket.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = c.socket.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, c.socket, int64(c.server.cfg.FrameLimit))
	}
	return fmt.Errorf("%w: %s", errWord, text)
}

// retire leaves a connection out of the reports to come.
func (s *Server) retire(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns != nil {
		s.conns[c] = false
	}
}
