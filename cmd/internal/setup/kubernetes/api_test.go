package kubernetes

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

const (
	getSet    = "GET /apis/apps/v1/namespaces/shop/statefulsets/my-grove"
	getRecord = "GET /api/v1/namespaces/shop/configmaps/my-grove-cluster"
)

// setAt returns the StatefulSet of a pod whose API server has these replies, by the request and its body. It forbids all
// else.
func setAt(t *testing.T, replies map[string]string) *cluster.StatefulSet {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		reply, ok := replies[strings.TrimSpace(r.Method+" "+r.URL.Path+" "+r.Header.Get("Content-Type")+" "+string(body))]
		if !ok || r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusForbidden)
		} else if reply == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, reply)
	}))
	t.Cleanup(server.Close)
	dir, authority := t.TempDir(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, text := range map[string]string{"token": "secret\n", "namespace": "shop", "ca.crt": string(authority)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return StatefulSet(t.Context(), &config.Config{NodeID: "my-grove-1", Listen: config.Listen{Peer: "[::]:2888"},
		Kubernetes: config.Kubernetes{Service: "servers", API: server.URL, Account: dir}})
}

func TestAPodReadsItsStatefulSetAndRecordsAnID(t *testing.T) {
	set := setAt(t, map[string]string{
		getSet: `{"spec":{"replicas":3}}`, getRecord: `{"metadata":{"resourceVersion":"7"},"data":{"id":"00000000000000ab"}}`,
		`PATCH /api/v1/namespaces/shop/configmaps/my-grove-cluster application/merge-patch+json ` +
			`{"metadata":{"resourceVersion":"7"},"data":{"id":"00000000000000cd"}}`: "{}",
	})
	if got := set.Pod(2).String(); got != "my-grove-2=my-grove-2.servers:2888" {
		t.Errorf("pod 2 is %s", got)
	}
	wanted, err := set.Read(t.Context())
	if err != nil || wanted != (cluster.Wanted{Replicas: 3, Cluster: 0xab, Version: "7"}) {
		t.Fatalf("%+v, %v", wanted, err)
	}
	if err := set.Record(t.Context(), 0xcd, wanted); err != nil {
		t.Error(err)
	}
}

// A pod must never take a reply that it cannot use for "no cluster is recorded".
func TestUnusableRepliesNameTheNextStep(t *testing.T) {
	for want, replies := range map[string]map[string]string{
		"GET configmaps/my-grove-cluster with 403 Forbidden: allow this in the Role": {getSet: `{"spec":{"replicas":3}}`},
		"remove spec.ordinals":        {getSet: `{"spec":{"replicas":3,"ordinals":{"start":5}}}`, getRecord: "{}"},
		`has the id "new"`:            {getSet: `{"spec":{"replicas":3}}`, getRecord: `{"data":{"id":"new"}}`},
		"the reply about statefulset": {getSet: "<html>"},
	} {
		if _, err := setAt(t, replies).Read(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestOnlyAPodThatRunsHasAnAddress(t *testing.T) {
	for reply, want := range map[string]string{
		`{"status":{"phase":"Running","podIP":"192.0.2.7"}}`:   "[192.0.2.7]",
		`{"status":{"phase":"Running","podIP":"2001:db8::7"}}`: "[2001:db8::7]",
		`{"status":{"phase":"Failed","podIP":"192.0.2.7"}}`:    "[]",
		`{"status":{"phase":"Pending"}}`:                       "[]",
		"":                                                     "[]",
	} {
		set := setAt(t, map[string]string{"GET /api/v1/namespaces/shop/pods/my-grove-2": reply})
		if got, err := set.Locate(t.Context(), "my-grove-2"); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s gives %v, %v; want %s", reply, got, err, want)
		}
	}
	if _, err := setAt(t, nil).Locate(t.Context(), "my-grove-2"); err == nil || !strings.Contains(err.Error(), "in the Role") {
		t.Errorf("without the permission: %v", err)
	}
}
