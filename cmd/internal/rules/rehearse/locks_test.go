package rehearse

import (
	"context"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// leasedKeys attaches all keys to the lease 1f. The key /etcd/3f is deleted during the scan.
type leasedKeys struct{ etcdNodes }

func (leasedKeys) Do(_ context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Path == "/etcd/3f" {
		return sdk.Result{}, sdk.CodeNoNode
	}
	return sdk.Result{Attributes: &sdk.Attributes{Lease: 0x1f, Revision: 1}}, nil
}

func TestScanAndReplayReportNoLock(t *testing.T) {
	r, err := Open(t.Context(), nil, Config{Rule: admit.Rule{Schema: []byte(`{"type": "object"}`), Paths: []string{"/etcd/*"}, Edition: 2}})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	keys := leasedKeys{etcdNodes{"/etcd/1f": {}, "/etcd/2f": {}, "/etcd/3f": {}}}
	var findings []string
	_, err = r.Scan(t.Context(), keys, "/etcd", gather(&findings))
	if err != nil || len(findings) != 1 || !strings.Contains(findings[0], "/etcd/2f") {
		t.Errorf("scan: %q, %v", findings, err)
	}
	var log []Transaction
	for _, path := range []string{"/etcd/1f", "/etcd/config"} {
		log = append(log, Transaction{Session: 1, Changes: []Change{{Kind: sdk.Created.String(), Path: path, Data: []byte{}}}})
	}
	count, err := r.Replay(t.Context(), keys, log, gather(&findings))
	if err != nil || count != (Count{Judged: 2, Refused: 1, Undecided: 1}) {
		t.Errorf("replay: %+v, %v", count, err)
	}
}
