package etcd_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestTheLimitsOfRequestsAreEtcdsAndCanBeSet(t *testing.T) {
	for _, test := range []struct {
		settings   map[string]any
		bytes, ops int
	}{
		{nil, 1536 << 10, 128},
		{map[string]any{"max_request_bytes": 4096, "max_txn_ops": 2}, 4096, 2},
		{map[string]any{"max_request_bytes": 10 << 20, "max_txn_ops": 2000}, 10 << 20, 2000},
	} {
		simtest.Run(t, func(t *testing.T) {
			f := serve(t, openNode(t), test.settings)
			for size, want := range map[int]codes.Code{
				test.bytes - 100: codes.OK, test.bytes: codes.InvalidArgument, test.bytes + 512<<10: codes.ResourceExhausted,
			} {
				_, err := f.Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Value: make([]byte, size)})
				expect(t, fmt.Sprint("a put of ", size, " bytes"), status.Code(err), want)
			}
			client := &http.Client{Transport: &http.Transport{DialContext: simtest.NetworkOf(t).DialContext, DisableKeepAlives: true}}
			body := must(json.Marshal(map[string][]byte{"key": []byte("a"), "value": make([]byte, min(test.bytes-100, 4<<20))}))
			response := must(client.Post(f.url+"/v3/kv/put", "", bytes.NewReader(body)))
			defer response.Body.Close()
			expect(t, "a large put as JSON", response.StatusCode, 200)

			for ops, want := range map[int]string{test.ops: "", test.ops + 1: "etcdserver: too many operations in txn request"} {
				txn := new(pb.TxnRequest)
				for i := range ops {
					txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: fmt.Append(nil, i)}}})
				}
				_, err := f.Txn(t.Context(), txn)
				expect(t, fmt.Sprint(ops, " operations"), status.Convert(err).Message(), want)
			}
		})
	}
}
