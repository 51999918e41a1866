package monitor

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
)

// stat writes the lines of srvr, and one line for each connection.
func (r *report) stat() {
	r.line("Zookeeper version: %s", r.versionAndBuild())
	r.line("Clients:")
	for _, c := range r.conns {
		r.line(" %s)", r.connSummary(c, c.State()))
	}
	r.line("")
	r.serverSummary()
}

// cons writes one line for each connection, with its session and latencies.
func (r *report) cons() {
	for _, c := range r.conns {
		state := c.State()
		r.line(" %s%s)", r.connSummary(c, state), sessionDetail(c, state))
	}
	r.line("")
}

// crst resets the counters that stat and cons show for each connection.
func (r *report) crst() {
	for _, c := range r.conns {
		c.ResetOwn()
	}
	r.line("Connection stats reset.")
}

// connSummary returns the start of a connection's line, without the closing parenthesis. The number in square brackets says
// whether the server still reads from the connection. It does not read from the one that sent the word.
func (r *report) connSummary(c *stats.Conn, s stats.ConnState) string {
	reading := 1
	if c == r.asker {
		reading = 0
	}
	return fmt.Sprintf("/%s[%d](queued=%d,recved=%d,sent=%d", c.Remote, reading, s.Outstanding, s.Own.Received, s.Own.Sent)
}

// sessionDetail returns what cons adds to the line of a connection that has a session.
func sessionDetail(c *stats.Conn, s stats.ConnState) string {
	if s.SessionID == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, ",sid=%#x,lop=%s,est=%d,to=%d", uint64(s.SessionID), opName(s.Last.Kind), c.Opened.UnixMilli(), s.Timeout.Milliseconds())
	if s.Last.Xid >= 0 {
		fmt.Fprintf(&b, ",lcxid=%#x", s.Last.Xid)
	}
	var answered int64
	if !s.Last.Sent.IsZero() {
		answered = s.Last.Sent.UnixMilli()
	}
	fmt.Fprintf(&b, ",lzxid=%#x,lresp=%d,llat=%d,minlat=%d,avglat=%d,maxlat=%d", uint64(s.Last.Zxid), answered,
		s.Last.Latency.Milliseconds(), s.Own.Min.Milliseconds(), int64(s.Own.MeanMillis()), s.Own.MaxMillis())
	return b.String()
}

// opName returns ZooKeeper's abbreviation for the last operation of a connection.
func opName(kind sdk.OpKind) string { return cmp.Or(opNames[kind], "SESS") }

var opNames = map[sdk.OpKind]string{
	sdk.OpCreate: "CREA", sdk.OpCreate2: "CREA", sdk.OpCreateContainer: "CREA", sdk.OpCreateTTL: "CREA", sdk.OpDelete: "DELE",
	sdk.OpExists: "EXIS", sdk.OpGetData: "GETD", sdk.OpSetData: "SETD", sdk.OpGetACL: "GETA", sdk.OpSetACL: "SETA",
	sdk.OpGetChildren: "GETC", sdk.OpGetChildren2: "GETC", sdk.OpSync: "SYNC", sdk.OpPing: "PING", sdk.OpMulti: "MULT",
	sdk.OpMultiRead: "MLTR", sdk.OpSetWatches: "SETW", sdk.OpSetWatches2: "STW2", sdk.OpAddWatch: "ADDW",
	sdk.OpCheckWatches: "CHKW", sdk.OpRemoveWatches: "REMW", sdk.OpGetEphemerals: "GETE", sdk.OpGetAllChildrenNumber: "GACN",
	sdk.OpWhoAmI: "HOMI", sdk.OpCloseSession: "CLOS",
	sdk.OpGetNode: "GETN", sdk.OpPut: "PUTN", sdk.OpDeleteTree: "DELT", sdk.OpListChildren: "LSTC", sdk.OpGrantLease: "GRNL",
	sdk.OpRenewLease: "RENL", sdk.OpRevokeLease: "REVL", sdk.OpGetLease: "GETL", sdk.OpCountRevisions: "CNTR",
	sdk.OpFilteredList: "GETC", sdk.OpListWithData: "GETC", sdk.OpListRecursive: "GETC", sdk.OpKeeperMultiRead: "MLTR",
	sdk.OpCreateIfNotExists: "CREA", sdk.OpTryRemove: "DELE", sdk.OpRemoveRecursive: "DELT",
	sdk.OpCheckNotExists: "CHEC", sdk.OpCheckStat: "CHEC", sdk.OpSetLeaseEnd: "SETL", sdk.OpRecordImport: "RECI",
}
