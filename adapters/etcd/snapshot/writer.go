package snapshot

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"hash"
	"io"

	"github.com/grove-coordination/grove/sdk"
)

// Writer writes a file. After an error, all its methods return that error.
type Writer struct {
	to     io.Writer
	buffer *bufio.Writer
	sum    hash.Hash
	size   int
}

// NewWriter begins a file, which it passes on in parts of about partSize bytes.
func NewWriter(to io.Writer, partSize int, head Head) *Writer {
	w := &Writer{to: to, sum: sha256.New()}
	w.buffer = bufio.NewWriterSize(io.MultiWriter(to, w.sum), partSize)
	text, _ := json.Marshal(head) // never fails
	_ = w.write(binary.BigEndian.AppendUint32([]byte(Magic), version))
	_ = w.frame(frameHead, text, nil)
	return w
}

func (w *Writer) write(p []byte) error {
	w.size += len(p)
	_, err := w.buffer.Write(p)
	return err
}

func (w *Writer) frame(kind byte, first, second []byte) error {
	_ = w.write(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(first)+len(second))))
	_ = w.write(first)
	return w.write(second)
}

func appendNumbers(to []byte, numbers ...int64) []byte {
	for _, number := range numbers {
		to = binary.BigEndian.AppendUint64(to, uint64(number))
	}
	return to
}

// Lease adds a lease. Leases come before the keys.
func (w *Writer) Lease(id, ttl int64) error {
	return w.frame(frameLease, appendNumbers(nil, id, ttl), nil)
}

// Key adds a key.
func (w *Writer) Key(k *sdk.Key) error {
	head := appendNumbers(make([]byte, 0, keyHead+len(k.Key)), k.Created, k.Modified, k.Writes, k.Lease)
	return w.frame(frameKey, append(binary.BigEndian.AppendUint32(head, uint32(len(k.Key))), k.Key...), k.Data)
}

// State adds a part of a whole backup.
func (w *Writer) State(part []byte) error { return w.frame(frameState, part, nil) }

// End completes the file. As in etcd, the checksum is a separate part.
func (w *Writer) End(private bool) error {
	flag := []byte{0}
	if private {
		flag[0] = 1
	}
	_ = w.frame(frameEnd, flag, nil)
	_ = w.write(make([]byte, (block-w.size%block)%block))
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	_, err := w.to.Write(w.sum.Sum(nil))
	return err
}
