package capacity

import "encoding/binary"

// Condition is what a member tells the others about its room, and about its part in the cluster.
type Condition struct {
	Report
	Data     int64 // bytes that its tree takes; 0: its tree is not up to date
	DiskLow  bool  // its disk has less free space than it should
	Troubled bool  // the cluster cannot count on it, for another reason than a shortage
	Paused   bool  // it serves no clients because of a shortage
	Halted   bool  // and applies no entries, for lack of memory
	Spare    bool  // it leads, and does not need the member that it tells
	Broken   bool  // its disk has failed or hangs, so it applies nothing, however much memory it has
}

func (c *Condition) flags() []*bool {
	return []*bool{&c.DiskLow, &c.Troubled, &c.Paused, &c.Halted, &c.Spare, &c.Broken}
}

// Append appends the report, the size of the data, and a byte with the flags from its lowest bit.
func (c Condition) Append(dst []byte) []byte {
	var bits byte
	for i, flag := range c.flags() {
		if *flag {
			bits |= 1 << i
		}
	}
	return append(binary.BigEndian.AppendUint64(c.Report.Append(dst), uint64(c.Data)), bits)
}

// ParseCondition reads the condition with which b begins, and returns the rest. It returns false if b begins with none.
func ParseCondition(b []byte) (c Condition, rest []byte, ok bool) {
	if c.Report, b, ok = Parse(b); !ok || len(b) < 9 {
		return Condition{}, nil, false
	}
	c.Data = max(int64(binary.BigEndian.Uint64(b)), 0)
	for i, flag := range c.flags() {
		*flag = b[8]&(1<<i) != 0
	}
	return c, b[9:], true
}

// Differs reports whether another member should learn of c at once, when it knows told.
func (c Condition) Differs(told Condition) bool {
	differs := c.Report.Differs(told.Report)
	c.Report, c.Data = told.Report, told.Data
	return differs || c != told
}
