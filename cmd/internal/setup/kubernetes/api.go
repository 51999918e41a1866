// Package kubernetes asks the API server about the StatefulSet to which a server belongs, and records the id of its cluster
// in a ConfigMap. It also creates the secrets of a new cluster. These are few requests, so it uses no client library.
package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// maxReply is more than the API server stores for one object.
const maxReply = 4 << 20

// errExists means that an object was not created, because another has its name.
var errExists = errors.New("the object exists")

// errMissing ends the error about an object that does not exist.
var errMissing = errors.New("create it, as the chart does")

// api calls the API server. It reads the files of the account for each call, because Kubernetes replaces them.
type api struct {
	config.Kubernetes
	set    *cluster.StatefulSet
	client func(*tls.Config) *http.Client
}

// StatefulSet returns the StatefulSet of a valid configuration, or nil if the keys name none. It uses the network of ctx.
func StatefulSet(ctx context.Context, cfg *config.Config) *cluster.StatefulSet {
	if cfg.Kubernetes.Service == "" {
		return nil
	}
	name, _, _ := cluster.SplitPodName(cfg.NodeID)
	set := &cluster.StatefulSet{Name: name, Service: cfg.Kubernetes.Service, Port: cfg.Listen.Peer[strings.LastIndexByte(cfg.Listen.Peer, ':')+1:]}
	a := &api{cfg.Kubernetes, set, func(secure *tls.Config) *http.Client { return network.HTTPClient(ctx, secure) }}
	set.Read, set.Record, set.Locate = a.read, a.record, a.locate
	return set
}

// configMap has the fields of a ConfigMap that matter here. It is also the patch that records an id.
type configMap struct {
	Metadata struct {
		ResourceVersion string `json:"resourceVersion"`
	} `json:"metadata"`
	Data struct {
		ID string `json:"id"`
	} `json:"data"`
}

func (a *api) read(ctx context.Context) (wanted cluster.Wanted, err error) {
	var set struct {
		Spec struct {
			Replicas int
			Ordinals struct{ Start int }
		}
	}
	if err := a.call(ctx, http.MethodGet, "/apis/apps/v1", "statefulsets/"+a.set.Name, nil, &set); err != nil {
		return wanted, err
	}
	if set.Spec.Ordinals.Start != 0 {
		return wanted, fmt.Errorf("the pods of the StatefulSet %s must be numbered from 0: remove spec.ordinals", a.set.Name)
	}
	var record configMap
	if err := a.call(ctx, http.MethodGet, "/api/v1", "configmaps/"+a.set.ConfigMap(), nil, &record); err != nil {
		return wanted, err
	}
	id, err := strconv.ParseUint(cmp.Or(record.Data.ID, "0"), 16, 64)
	if err != nil {
		return wanted, fmt.Errorf("the ConfigMap %s has the id %q: correct it with the file cluster.id of a member", a.set.ConfigMap(), record.Data.ID)
	}
	return cluster.Wanted{Replicas: set.Spec.Replicas, Cluster: cluster.ID(id), Version: record.Metadata.ResourceVersion}, nil
}

func (a *api) record(ctx context.Context, id cluster.ID, since cluster.Wanted) error {
	var patch configMap
	patch.Metadata.ResourceVersion, patch.Data.ID = since.Version, id.String()
	body, _ := json.Marshal(patch) // never fails
	return a.call(ctx, http.MethodPatch, "/api/v1", "configmaps/"+a.set.ConfigMap(), body, new(configMap))
}

func (a *api) locate(ctx context.Context, name string) ([]netip.Addr, error) {
	var pod struct {
		Status struct {
			Phase string
			PodIP netip.Addr
		}
	}
	if err := a.call(ctx, http.MethodGet, "/api/v1", "pods/"+name, nil, &pod); err != nil && !errors.Is(err, errMissing) {
		return nil, err
	}
	// A pod that has ended still shows its address, which another pod may have by now.
	if s := pod.Status; !s.PodIP.IsValid() || s.Phase == "Succeeded" || s.Phase == "Failed" {
		return nil, nil
	}
	return []netip.Addr{pod.Status.PodIP}, nil
}

// call sends a request about an object in the pod's namespace, and decodes the reply into the value that reply points to.
func (a *api) call(ctx context.Context, method, group, object string, body []byte, reply any) error {
	namespace, token, secure, err := a.readAccount()
	if err != nil {
		return fmt.Errorf("kubernetes.account: %w: mount the token of the pod's service account there", err)
	}
	url := strings.TrimSuffix(a.API, "/") + group + "/namespaces/" + namespace + "/" + object
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("kubernetes.api: %w", err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := a.client(secure).Do(request)
	if err != nil {
		return fmt.Errorf("the API server does not answer: check kubernetes.api and the network policies: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	if method == http.MethodPost && response.StatusCode == http.StatusConflict {
		return errExists
	}
	if response.StatusCode == http.StatusNotFound {
		return fmt.Errorf("the API server answers %s %s with %s: %w", method, object, response.Status, errMissing)
	}
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusCreated {
		return fmt.Errorf("the API server answers %s %s with %s%s", method, object, response.Status, nextSteps[response.StatusCode])
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxReply)).Decode(reply); err != nil {
		return fmt.Errorf("kubernetes.api: the reply about %s: %w", object, err)
	}
	return nil
}

// nextSteps says what to do about a status of the API server.
var nextSteps = map[int]string{
	http.StatusUnauthorized: ": check the token in kubernetes.account",
	http.StatusForbidden:    ": allow this in the Role of the pod's service account",
}

// readAccount reads the files of the service account. secure is nil for an API server without TLS.
func (a *api) readAccount() (namespace, token string, secure *tls.Config, err error) {
	read := func(name string) string {
		text, readErr := os.ReadFile(filepath.Join(a.Account, name))
		err = cmp.Or(err, readErr)
		return strings.TrimSpace(string(text))
	}
	namespace, token = read("namespace"), read("token")
	if err == nil && strings.HasPrefix(a.API, "https:") {
		secure = &tls.Config{MinVersion: tls.VersionTLS12}
		secure.RootCAs, err = pemfile.Authorities(filepath.Join(a.Account, "ca.crt"))
	}
	return namespace, token, secure, err
}
