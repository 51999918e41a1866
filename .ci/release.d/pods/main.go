// Command pods replaces the scheduler, the kubelet, the storage, the proxy and the name server of a Kubernetes cluster,
// whose API server and controllers are real. It runs each pod in its own namespaces, with the image, volumes, user and probes
// of its spec:
//
//	pods FOLDER NAME=ARCHIVE...
//
// FOLDER has the files token and ca.crt for the API server at the gateway. The command writes there:
//
//	hosts           the names of services and pods, in the format of /etc/hosts
//	pods/NAME/log   the output of all pods that had this name
//	pods/NAME/exec  a script that runs its arguments in the container
//
// It needs root, the bridge of .ci/kubernetes.d/cluster.sh, and a process namespace whose end also ends the pods.
package main

import (
	"errors"
	"fmt"
	"log"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// poll is the time between two looks at the API server.
const poll = 500 * time.Millisecond

// node is the only machine of the cluster. Its fields do not change while pods run.
type node struct {
	folder string
	api    *api
	images map[string]*image
}

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: pods FOLDER NAME=ARCHIVE...")
		os.Exit(2)
	}
	n, err := newNode(os.Args[1], os.Args[2:])
	if err != nil {
		log.Fatal(err)
	}
	s := &scheduler{node: n, workers: make(map[types.UID]*worker), latest: make(map[string]*worker), address: gateway}
	names := &services{node: n, ready: make(map[int32][]string)}
	for range time.Tick(poll) {
		if err := errors.Join(s.sync(), names.sync()); err != nil {
			log.Print(err)
		}
	}
}

func newNode(folder string, images []string) (n *node, err error) {
	n = &node{folder: folder, images: make(map[string]*image)}
	for i, argument := range images {
		name, archive, _ := strings.Cut(argument, "=")
		if n.images[name], err = unpack(archive, filepath.Join(folder, fmt.Sprint("image-", i))); err != nil {
			return nil, err
		}
	}
	n.api, err = newAPI(folder)
	return n, err
}

// scheduler gives each new pod a worker, and tells the workers when their pods must end.
type scheduler struct {
	node    *node
	workers map[types.UID]*worker
	latest  map[string]*worker // by the pod's name
	address netip.Addr         // of the last pod; none is used twice
}

func (s *scheduler) sync() error {
	var list core.PodList
	if err := s.node.api.get("/api/v1/pods", &list); err != nil {
		return err
	}
	gone := maps.Clone(s.workers)
	for _, pod := range list.Items {
		delete(gone, pod.UID)
		w := s.workers[pod.UID]
		if w == nil {
			s.address = s.address.Next()
			w = newWorker(s.node, &pod, s.address)
			go w.run(s.latest[pod.Name]) // until the pod ends
			s.workers[pod.UID], s.latest[pod.Name] = w, w
		}
		if pod.DeletionTimestamp != nil {
			w.terminate()
		}
	}
	for uid, w := range gone {
		w.kill()
		delete(s.workers, uid)
	}
	return nil
}
