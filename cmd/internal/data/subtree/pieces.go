package subtree

import (
	"bytes"
	"io"
	"strings"
)

// pieceBytes is the size of the pieces of a file. The tree of the YAML parser can take 50 times as much as its text.
const pieceBytes = 256 << 10

// pieces holds a long text, and lets a parser free the part that it has read.
type pieces struct {
	pieceBytes     int
	list           [][]byte // none is empty
	size           int      // of the whole text
	offset, breaks int      // the bytes and the lines that are dropped
}

// Write implements io.Writer.
func (p *pieces) Write(text []byte) (int, error) {
	for rest := text; len(rest) > 0; {
		if p.size%p.pieceBytes == 0 {
			p.list = append(p.list, make([]byte, 0, p.pieceBytes))
		}
		last := &p.list[len(p.list)-1]
		n := min(len(rest), p.pieceBytes-len(*last))
		*last, rest, p.size = append(*last, rest[:n]...), rest[n:], p.size+n
	}
	return len(text), nil
}

// reader returns a reader of the text that is not dropped now. It frees each piece at its end.
func (p *pieces) reader() io.Reader {
	readers := make([]io.Reader, len(p.list))
	for i, piece := range p.list {
		readers[i] = bytes.NewReader(piece)
	}
	return io.MultiReader(readers...)
}

// first returns the first bytes that are not dropped.
func (p *pieces) first(count int) string {
	var text strings.Builder
	text.Grow(count)
	for i := 0; text.Len() < count; i++ {
		text.Write(p.list[i][:min(len(p.list[i]), count-text.Len())])
	}
	return text.String()
}

// drop removes the first bytes.
func (p *pieces) drop(count int) {
	for p.offset += count; count > 0; {
		n := min(count, len(p.list[0]))
		p.breaks += bytes.Count(p.list[0][:n], []byte("\n"))
		p.list[0], count = p.list[0][n:], count-n
		if len(p.list[0]) == 0 {
			p.list[0], p.list = nil, p.list[1:]
		}
	}
}
