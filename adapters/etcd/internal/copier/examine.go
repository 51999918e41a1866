package copier

import (
	"context"
	"fmt"
	"regexp"
	"sort"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protowire"
)

// A finding begins with one of these.
const (
	notCopied   = "not copied: "
	moreOpen    = "more open: "
	moreStrict  = "more strict: "
	notExamined = "not examined: "
	warning     = "warning: "
)

const (
	defaultTxnOps   = 128       // of both stores
	maxProbedTxnOps = 1 << 16   // a higher limit counts as this
	maxRequestBytes = 10 << 20  // the highest limit that Grove can have
	grpcOverhead    = 512 << 10 // etcd receives so much more than its limit for requests
)

var receiveLimit = regexp.MustCompile(`larger than max \(\d+ vs\. (\d+)\)`)

// Port says how a store's port for clients is protected.
type Port struct {
	TLS  bool
	Open bool // a client without a login and without a certificate can read keys
}

// examination finds what a move does not bring, and what is more open or more strict afterwards. It changes neither store.
type examination struct {
	from, to side
	auth     *authState
	users    bool // are copied
	ports    func(context.Context) (from, to Port, err error)

	findings []string
}

// Examine returns the findings that Run reports, and copies nothing.
func (c *Copy) Examine(ctx context.Context) ([]string, error) {
	c.wire()
	theirs, err := c.openSource(ctx)
	if err != nil {
		return nil, err
	}
	ours, err := c.target.header(ctx)
	if err != nil {
		return nil, err
	}
	if ours.GetClusterId() == theirs.GetClusterId() {
		return nil, errSameCluster
	}
	findings := c.examine(ctx)
	if !c.Users {
		return findings, ctx.Err()
	}
	u := &users{from: c.from}
	if u.theirs, err = c.from.directory(ctx); err == nil && len(u.theirs.users) > 0 {
		u.passwords(ctx)
	}
	return append(findings, u.findings()...), err
}

func (c *Copy) examine(ctx context.Context) []string {
	e := &examination{from: c.from, to: c.target.side, auth: c.auth, users: c.Users, ports: c.Ports}
	e.add(notCopied, "the cluster ID, the members and the settings of %v, such as automatic compaction and the quota", c.auth.release)
	if minor := c.auth.release.minor; minor < 4 || minor > 7 {
		e.add(warning, "the copy is tested with etcd 3.4 to 3.7")
	}
	for _, step := range []struct {
		subject string
		run     func(context.Context) error
	}{
		{"the v2 API", e.version2}, {"the leases", e.leases}, {"the alarms", e.alarms}, {"who gets in", e.access},
		{"the limit for transactions", e.txnOps}, {"the limit for requests", e.requestBytes},
	} {
		if err := step.run(ctx); err != nil {
			e.add(notExamined, "%s: %v", step.subject, err)
		}
	}
	return e.findings
}

func (e *examination) add(kind, format string, args ...any) {
	e.findings = append(e.findings, kind+fmt.Sprintf(format, args...))
}

func (e *examination) version2(ctx context.Context) error {
	if !e.auth.release.lacks(release{6, 0}) {
		return nil
	}
	page, err := e.auth.pages.get(ctx, "/v2/stats/store") // it needs no login
	if len(page) > 0 {
		e.add(notCopied, "the keys and users of the v2 API, which this etcd serves; Grove has no such API, and the fence does not stop it")
	}
	return err
}

func (e *examination) leases(ctx context.Context) error {
	listed, err := e.from.leases(ctx)
	var negative []string
	for id := range listed {
		if id < 0 {
			negative = append(negative, strconv.FormatInt(id, 16))
		}
	}
	if len(negative) > 0 {
		e.add(notCopied, "leases with a negative ID, at which the copy stops: %s", some(negative))
	}
	return err
}

func (e *examination) alarms(ctx context.Context) error {
	listed := new(pb.AlarmResponse)
	err := e.from.ask(ctx, pb.Maintenance_Alarm_FullMethodName, new(pb.AlarmRequest), listed)
	for _, alarm := range listed.GetAlarms() {
		if alarm.GetMemberID() != fenceOwner {
			e.add(warning, "member %x of etcd has the alarm %v; resolve it first, because disarming it also lifts the fence",
				alarm.GetMemberID(), alarm.GetAlarm())
		}
	}
	return err
}

func (e *examination) access(ctx context.Context) error {
	state, err := e.auth.read(ctx)
	if err != nil {
		e.add(notExamined, "the logins: %v", err)
	} else if state.GetEnabled() {
		e.logins()
	}
	if e.ports == nil {
		return nil
	}
	theirs, ours, err := e.ports(ctx)
	switch {
	case err != nil:
		return err
	case theirs.TLS && !ours.TLS:
		e.add(moreOpen, "etcd has TLS and Grove has none, so clients that expect it will fail; set etcd.tls")
	case ours.TLS && !theirs.TLS:
		e.add(moreStrict, "Grove has TLS and etcd has none, so running clients cannot connect")
	}
	switch {
	case theirs.Open == ours.Open:
	case theirs.Open:
		e.add(moreStrict, "etcd serves clients that have neither a login nor a certificate, and Grove refuses them")
	case e.users && state.GetEnabled():
		e.add(moreOpen, "every client can read the keys at Grove until the copy enables the logins; etcd.tls 'want' prevents that")
	default:
		e.add(moreOpen, "etcd refuses clients that have neither a login nor a certificate, and Grove gives them the keys; "+
			"set etcd.tls to 'want' or 'need'")
	}
	return nil
}

// logins adds the findings for an etcd that asks for logins.
func (e *examination) logins() {
	r := e.auth.release
	if r.opensBehindFence() {
		e.add(moreOpen, "behind the fence, %v lets every client change its users, and so read its keys, until its members restart; "+
			"let the switch close etcd to clients. Grove gets no such change", r)
	}
	if !e.users {
		e.add(notCopied, "the users and roles that protect etcd's keys")
		return
	}
	e.add(notCopied, "tokens, so clients log in again")
	e.add(moreOpen, "a token of Grove lasts for 365 days, or until its password changes")
	e.add(moreStrict, "Grove cancels a watcher that loses its right")
	if r.lacks(release{5, 28}, release{6, 9}) {
		e.add(moreStrict, "at Grove, renewing a new lease needs a valid token and the right to write its keys, and compacting needs "+
			"the role root; %v may check neither", r)
	}
	if r.lacks(release{4, 44}, release{5, 30}, release{6, 11}) {
		e.add(moreStrict, "Grove checks the rights for prev_kv and for the lease of a put also inside a transaction")
	}
}

// txnOps compares the limits by transactions of empty reads, which a store refuses after it has counted them.
func (e *examination) txnOps(ctx context.Context) (failure error) {
	refuses := func(s side, count int) bool {
		txn := &pb.TxnRequest{Failure: make([]*pb.RequestOp, count)}
		read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: new(pb.RangeRequest)}}
		for i := range txn.Failure {
			txn.Failure[i] = read
		}
		err := s.call(ctx, pb.KV_Txn_FullMethodName, txn, new(pb.TxnResponse))
		if err != nil && !isRefusal(err, rpctypes.ErrGRPCTooManyOps) && !isRefusal(err, rpctypes.ErrGRPCEmptyKey) {
			failure = err
		}
		return !isRefusal(err, rpctypes.ErrGRPCEmptyKey)
	}
	highest := maxProbedTxnOps
	if refuses(e.from, defaultTxnOps+1) {
		highest = defaultTxnOps
	}
	limit := sort.Search(highest, func(n int) bool { return failure != nil || refuses(e.from, n+1) })
	if failure == nil && refuses(e.to, limit) && failure == nil {
		e.add(moreStrict, "etcd takes %d operations in a transaction, and Grove fewer; raise etcd.max_txn_ops", limit)
	}
	return failure
}

// requestBytes reads etcd's limit from its refusal of a padded question. It tries that size at Grove with a keyless put.
func (e *examination) requestBytes(ctx context.Context) error {
	padding, question := make([]byte, maxRequestBytes+grpcOverhead), new(pb.MemberListRequest)
	question.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 1000, protowire.BytesType), padding))
	err := e.from.ask(ctx, pb.Cluster_MemberList_FullMethodName, question, new(pb.MemberListResponse))
	if err == nil {
		e.add(moreStrict, "etcd takes requests of more than 10 MiB, which is the highest etcd.max_request_bytes")
		return nil
	}
	match := receiveLimit.FindStringSubmatch(err.Error())
	if match == nil {
		return err
	}
	received, err := strconv.Atoi(match[1])
	if err != nil {
		return err
	}
	const framing = 8 // bytes of a put beside its value, at most
	limit := min(max(received-grpcOverhead, framing), maxRequestBytes)
	err = e.to.ask(ctx, pb.KV_Put_FullMethodName, &pb.PutRequest{Value: padding[:limit-framing]}, new(pb.PutResponse))
	if isRefusal(err, rpctypes.ErrGRPCRequestTooLarge) || receiveLimit.MatchString(fmt.Sprint(err)) {
		e.add(moreStrict, "etcd takes requests of %d bytes, and Grove only smaller ones; raise etcd.max_request_bytes", limit)
	} else if !isRefusal(err, rpctypes.ErrGRPCEmptyKey) {
		return err
	}
	return nil
}

// some lists the first of several names.
func some(names []string) string {
	const shown = 10
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}
