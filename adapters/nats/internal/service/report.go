package service

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	reportTTL = 15 * time.Second // a report outlasts the failover of its client
	maxReport = 32 << 10         // bytes
)

// reportRequest is the body of a request for the endpoint report.
type reportRequest struct {
	Group  string          `json:"group"`
	Report json.RawMessage `json:"report"`
	Lease  int64           `json:"lease,string"` // of the last reply
	Leave  bool            `json:"leave"`
}

// reportReply names the lease that holds a report.
type reportReply struct {
	Lease int64 `json:"lease,string"`
	TTL   int64 `json:"ttl"`
}

// hostName returns the name in the report, or why the request is invalid.
func (q *reportRequest) hostName() (string, error) {
	var host struct{ Name string }
	switch {
	case len(q.Report) > maxReport:
		return "", fmt.Errorf("report: %d bytes are more than the limit of %d", len(q.Report), maxReport)
	case json.Unmarshal(q.Report, &host) != nil || host.Name == "":
		return "", errors.New("report: must be an object with a name")
	case strings.Contains(host.Name, "/") || sdk.ValidatePath("/"+host.Name) != nil:
		return "", fmt.Errorf("report: %.200q is not a node's name", host.Name)
	}
	if err := sdk.ValidatePath(q.Group); err != nil {
		return "", fmt.Errorf("group: %w", err)
	}
	return host.Name, nil
}

// report keeps the node of a host, as 'grove watch --report' does. A lease takes the place of the watcher's session.
func (h *handler) report(body []byte) (any, *failure) {
	var q reportRequest
	if err := Decode(body, &q); err != nil {
		return nil, &failure{sdk.CodeBadArguments, err.Error()}
	}
	if q.Leave {
		return struct{}{}, h.failureOf(h.revoke(q.Lease))
	}
	name, err := q.hostName()
	if err != nil {
		return nil, &failure{sdk.CodeBadArguments, err.Error()}
	}
	lease, err := h.renewOrGrant(q.Lease)
	if err != nil {
		return nil, h.failureOf(err)
	}
	err = h.putReport(sdk.JoinPath(q.Group, name+"@"+strconv.FormatInt(lease, 16)), q.Report, lease)
	if err != nil && lease != q.Lease {
		_ = h.revoke(lease) // the client does not learn of this lease, which otherwise expires
	}
	if _, explained := errors.AsType[*sdk.Refusal](err); errors.Is(err, sdk.CodeNoAuth) && !explained { // nats.writes is not the cause
		return nil, &failure{sdk.CodeNoAuth, fmt.Sprintf("%v: this login may not write below %s", err, q.Group)}
	}
	return reportReply{lease, reportTTL.Milliseconds()}, h.failureOf(err)
}

// renewOrGrant renews a lease. It returns a new lease if that lease has ended, or belongs to another account.
func (h *handler) renewOrGrant(lease int64) (int64, error) {
	if lease > 0 {
		_, err := h.session.Do(h.ctx, sdk.Op{Kind: sdk.OpRenewLease, Lease: lease})
		if !errors.Is(err, sdk.CodeNoLease) && !errors.Is(err, sdk.CodeNoAuth) {
			return lease, err
		}
	}
	granted, err := h.session.Do(h.ctx, sdk.Op{Kind: sdk.OpGrantLease, TTL: reportTTL.Milliseconds()})
	if err != nil {
		return 0, err
	}
	return granted.Attributes.Lease, nil
}

// putReport writes a report only if the node has other data. So subscribers and histories get no change for a renewal.
func (h *handler) putReport(path string, report []byte, lease int64) error {
	stored, err := h.session.Do(h.ctx, sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err != nil || !bytes.Equal(stored.Data, report) {
		_, err = h.session.Do(h.ctx, sdk.Op{Kind: sdk.OpPut, Path: path, Data: report, Lease: lease, Parents: sdk.ModeContainer})
	}
	return err
}

// revoke ends a lease, unless it has ended.
func (h *handler) revoke(lease int64) error {
	if lease <= 0 {
		return nil
	}
	_, err := h.session.Do(h.ctx, sdk.Op{Kind: sdk.OpRevokeLease, Lease: lease})
	if errors.Is(err, sdk.CodeNoLease) {
		return nil
	}
	return err
}
