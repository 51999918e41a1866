package gateway

import (
	"bufio"
	"bytes"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

func TestALargeMessageHasTheUsualJSON(t *testing.T) {
	keys := &pb.RangeResponse{Count: 2, Kvs: []*mvccpb.KeyValue{{Key: []byte("a"), ModRevision: 3, Value: make([]byte, largeMessage)}, {}}}
	message := &pb.TxnResponse{Header: &pb.ResponseHeader{Revision: 3}, Succeeded: true}
	message.Responses = []*pb.ResponseOp{{Response: &pb.ResponseOp_ResponseRange{ResponseRange: keys}}}
	var got bytes.Buffer
	w := bufio.NewWriter(&got)
	writeLarge(w, message.ProtoReflect())
	if err := w.Flush(); err != nil || !bytes.Equal(got.Bytes(), encode(message)) {
		t.Errorf("got %.200s, want %.200s: %v", &got, encode(message), err)
	}
}
