package zkdata

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"math"
	"os"
	"slices"
)

// maxRecord bounds a record of the log. ZooKeeper's own limit, jute.maxbuffer, is 1 MiB by default.
const maxRecord = 1 << 30

// recordEnd is the byte after each record.
const recordEnd = 'B'

// ReadLogs reads the transactions after a zxid from the logs in a folder, and calls visit for each. The transaction is
// only lent until visit returns; an error that visit returns ends the reading.
//
// A log ends where its file ends, where only zeros follow, and in the middle of a record that was not written
// completely. ZooKeeper leaves that record out too: the server ended before it could acknowledge it. Torn says in
// which file and at which byte there is one. Every other record that cannot be read is an error, and so is a
// transaction that is missing between two others, or between the zxid and the first. An error says in which file it
// is, and at which byte.
func ReadLogs(folder string, after int64, visit func(*Txn) error) (torn []string, err error) {
	logs, err := Logs(folder)
	if err != nil {
		return nil, err
	}
	for i, file := range logs {
		if i+1 < len(logs) && logs[i+1].Zxid <= after+1 {
			continue // the next one begins early enough
		}
		l := logReader{after: after, visit: visit}
		if err := l.open(file, i == len(logs)-1); err != nil {
			return torn, err
		}
		if l.torn > 0 {
			torn = append(torn, fmt.Sprintf("%s: at byte %d", file.Path, l.torn))
		}
		after = l.after
	}
	return torn, nil
}

// LastZxid returns the zxid of the last complete transaction in a result of Logs, or 0 if there is none.
func LastZxid(logs []File) (int64, error) {
	for i, file := range slices.Backward(logs) {
		l := logReader{after: math.MaxInt64} // it skips every transaction
		if err := l.open(file, i == len(logs)-1); err != nil || l.last != 0 {
			return l.last, err
		}
	}
	return 0, nil
}

// logReader reads a log.
type logReader struct {
	stream
	visit func(*Txn) error
	after int64 // zxid of the last transaction
	last  int64 // zxid of the last record, which may be before after
	torn  int64 // where a record begins that is not complete; 0: there is none
}

func (l *logReader) open(file File, last bool) error {
	f, err := os.Open(file.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); last && err == nil && info.Size() == 0 {
		return nil // the server ended before it had written the header
	}
	if err := l.readAll(f); err != nil {
		return fmt.Errorf("%s: %w", file.Path, err)
	}
	return nil
}

func (l *logReader) readAll(r io.Reader) error {
	l.from = bufio.NewReaderSize(r, 1<<16)
	l.header(logMagic)
	var buf []byte
	for l.err == nil {
		begin := l.at
		b, ok := l.record(buf)
		if !ok {
			break
		}
		buf = b[:0]
		txn, err := ReadTxn(b)
		l.last = txn.Zxid
		switch {
		case txn.Zxid != 0 && txn.Zxid <= l.after:
			continue
		case err != nil:
			return &damage{begin, err}
		case !follows(txn.Zxid, l.after):
			return &damage{begin, fmt.Errorf("transaction %#x follows on %#x: transactions are missing", txn.Zxid, l.after)}
		}
		if err := l.visit(&txn); err != nil {
			return err
		}
		l.after = txn.Zxid
	}
	return l.err
}

// follows reports whether a transaction can be the next after another one: its number is the next, or it is the first
// of a later leader.
func follows(zxid, after int64) bool {
	const counter = 1<<32 - 1
	return zxid == after+1 || zxid>>32 > after>>32 && zxid&counter <= 1
}

// record reads a record into buf, and reports whether there is one: the Adler-32 of its contents as an int64, the
// contents, and recordEnd.
func (l *logReader) record(buf []byte) ([]byte, bool) {
	begin := l.at
	sum, length := l.long(), l.int()
	if l.ended(begin) {
		return nil, false
	}
	if length == 0 {
		l.expectZeros(begin)
		return nil, false
	}
	if length < 0 || length > maxRecord {
		l.at = begin
		l.fail("a record has the length %d", length)
		return nil, false
	}
	buf = l.appendN(buf, int(length))
	end := l.fixed(1)[0]
	if l.ended(begin) || end != recordEnd {
		if l.torn = begin; hasWholeRecord(buf, sum) {
			l.at = begin
			l.fail("a record has the wrong length %d", length)
		}
		l.expectZeros(begin)
		return nil, false
	}
	if got := adler32.Checksum(buf); l.err == nil && int64(got) != sum {
		l.at = begin
		l.fail("the checksum of a record is %#x, and that of its contents %#x", sum, got)
	}
	return buf, l.err == nil
}

// expectZeros fails if anything but zeros follows where the log seems to end. A server writes nothing after that place, so
// the record there is damaged, and hides later ones.
func (l *logReader) expectZeros(begin int64) {
	buf := make([]byte, 1<<16)
	for l.err == nil {
		n, err := l.from.Read(buf)
		switch {
		case bytes.Count(buf[:n], []byte{0}) < n:
			l.at = begin
			l.fail("a record is damaged, and more data follow it")
		case err == io.EOF:
			return
		default:
			l.err = err
		}
	}
}

// hasWholeRecord reports whether b begins with the contents of a record that has this checksum, and with its end.
func hasWholeRecord(b []byte, sum int64) bool {
	contents := adler32.New()
	for piece := range bytes.SplitAfterSeq(b, []byte{recordEnd}) {
		before, ends := bytes.CutSuffix(piece, []byte{recordEnd})
		if contents.Write(before); ends && int64(contents.Sum32()) == sum {
			return true
		}
		contents.Write([]byte{recordEnd})
	}
	return false
}

// ended reports whether the file has ended in or before a record, which is not an error.
func (l *logReader) ended(begin int64) bool {
	if !errors.Is(l.err, io.ErrUnexpectedEOF) {
		return false
	}
	if l.err = nil; l.at > begin {
		l.torn = begin
	}
	return true
}
