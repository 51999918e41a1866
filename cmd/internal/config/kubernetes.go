package config

import (
	"errors"
	"fmt"
	"net/url"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Kubernetes says how a pod finds the other pods of its StatefulSet, and their number. All fields are set, or none.
type Kubernetes struct {
	Service string // the headless service: pod X has the host name X.Service
	API     string // the URL of the API server
	Account string // the folder with the files token, namespace and ca.crt
}

// kubernetesConflict is conflict for the keys of a pod.
func (c *Config) kubernetesConflict() (key string, err error) {
	k := c.Kubernetes
	if k == (Kubernetes{}) {
		return "", nil
	}
	_, _, isPod := cluster.SplitPodName(c.NodeID)
	_, port, _ := parse.HostPort(c.Listen.Peer)
	switch api, err := url.Parse(k.API); {
	case k.Service == "" || k.API == "" || k.Account == "":
		return "kubernetes.service", errors.New("set all of kubernetes.service, kubernetes.api and kubernetes.account, or none")
	case err != nil || api.Host == "" || api.Scheme != "https" && api.Scheme != "http":
		return "kubernetes.api", fmt.Errorf("%q is not a URL such as https://kubernetes.default.svc", k.API)
	case len(c.Members) > 0 || len(c.Cluster.Join) > 0:
		return "kubernetes.service", errors.New("the StatefulSet decides who the members are: remove cluster.members and cluster.join")
	case !isPod:
		return "node.id", fmt.Errorf("with kubernetes.service it must be the name of the pod, such as grove-0, and not %q", c.NodeID)
	case port == 0:
		return "listen.peer", errors.New("with kubernetes.service all pods need the same port, and not 0")
	}
	return "", nil
}
