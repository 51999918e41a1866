package audit

// chunks writes the lines of a batch in pieces of about fileChunk bytes, because the text of one multi can be hundreds of
// times as long as its request. It writes nothing after an error.
type chunks struct {
	write func(text []byte) (written int, err error)
	text  []byte // lines that wait
	ends  []int  // where entries end in text
	whole int    // entries of which the file has all lines
	err   error
}

// add appends a line of the current entry. It flushes first, so that the last line of an entry waits when the entry ends.
func (c *chunks) add(l *line) {
	if len(c.text) >= fileChunk {
		c.flush()
	}
	if c.err == nil {
		c.text = appendLine(c.text, l)
	}
}

// endEntry notes that the current entry has no more lines.
func (c *chunks) endEntry() { c.ends = append(c.ends, len(c.text)) }

// flush writes the lines that wait.
func (c *chunks) flush() {
	if c.err != nil {
		return
	}
	var written int
	written, c.err = c.write(c.text)
	for _, end := range c.ends {
		if end <= written {
			c.whole++
		}
	}
	c.text, c.ends = c.text[:0], c.ends[:0]
}
