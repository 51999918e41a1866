package capacity

import "encoding/binary"

// Report is what a member tells the others about its memory. The zero value means that it has no limit.
type Report struct {
	Limit  int64 // bytes of memory
	Now    int64 // bytes of data for which it has room now
	Steady int64 // the same, while nothing else takes more memory than was planned
}

const reportSize = 3 * 8

// Append appends the three numbers in their order, big endian.
func (r Report) Append(dst []byte) []byte {
	for _, v := range []int64{r.Limit, r.Now, r.Steady} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(v))
	}
	return dst
}

// Parse reads the report with which b begins, and returns the rest. It returns false if b begins with none.
func Parse(b []byte) (r Report, rest []byte, ok bool) {
	if len(b) < reportSize {
		return Report{}, nil, false
	}
	at := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[8*i:])) }
	r = Report{Limit: at(0), Now: at(1), Steady: at(2)}
	if r != (Report{}) && min(r.Limit, r.Now, r.Steady) <= 0 {
		return Report{}, nil, false
	}
	return r, b[reportSize:], true
}

// Differs reports whether the other members should learn of r at once, when they know told.
func (r Report) Differs(told Report) bool {
	return r.Limit != told.Limit || max(r.Now-told.Now, told.Now-r.Now) > told.Now/100
}
