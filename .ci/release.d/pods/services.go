package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
)

// hostsSize is the length of the file hosts. Pods have it mounted, so it is overwritten in place, and never looks empty.
const hostsSize = 4096

// services gives names to the endpoints that the controller has found, and forwards connections to them. Each service with a
// cluster IP is at the gateway, and all pods get the short names too. So only one release can run at a time.
type services struct {
	node *node

	mu    sync.Mutex         // guards ready
	ready map[int32][]string // the addresses of the ready pods, for each port that has a listener
}

func (s *services) sync() error {
	var list discovery.EndpointSliceList
	if err := s.node.api.get("/apis/discovery.k8s.io/v1/endpointslices", &list); err != nil {
		return err
	}
	var hosts strings.Builder
	fmt.Fprintf(&hosts, "127.0.0.1 localhost\n%s kubernetes.default.svc\n", gateway)
	ready := make(map[int32][]string)
	for _, slice := range list.Items {
		name := func(address, host string) {
			fmt.Fprintf(&hosts, "%s %s %[2]s.%s %[2]s.%[3]s.svc %[2]s.%[3]s.svc.cluster.local\n", address, host, slice.Namespace)
		}
		service := slice.Labels[discovery.LabelServiceName]
		_, headless := slice.Labels[core.IsHeadlessService]
		if !headless {
			name(gateway.String(), service)
		}
		for _, endpoint := range slice.Endpoints {
			switch {
			case !*endpoint.Conditions.Ready:
			case !headless:
				for _, port := range slice.Ports {
					ready[*port.Port] = append(ready[*port.Port], endpoint.Addresses[0])
				}
			case endpoint.Hostname != nil:
				name(endpoint.Addresses[0], *endpoint.Hostname+"."+service)
			}
		}
	}
	file, err := os.OpenFile(filepath.Join(s.node.folder, "hosts"), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(file, "%-*s\n", hostsSize-1, hosts.String())
	return errors.Join(err, file.Close(), s.route(ready))
}

// route replaces the pods behind all ports, and listens at new ports.
func (s *services) route(ready map[int32][]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for port := range s.ready {
		s.ready[port] = nil
	}
	for port, addresses := range ready {
		if _, listens := s.ready[port]; !listens {
			listener, err := net.Listen("tcp", net.JoinHostPort(gateway.String(), fmt.Sprint(port)))
			if err != nil {
				return err
			}
			go func() { // until the program ends
				for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
					go s.forward(client, port)
				}
			}()
		}
		s.ready[port] = addresses
	}
	return nil
}

// forward connects a client to a ready pod, until one of them closes its connection.
func (s *services) forward(client net.Conn, port int32) {
	defer func() { _ = client.Close() }()
	s.mu.Lock()
	addresses := s.ready[port]
	s.mu.Unlock()
	if len(addresses) == 0 {
		return
	}
	pod, err := net.DialTimeout("tcp", net.JoinHostPort(addresses[rand.N(len(addresses))], fmt.Sprint(port)), 5*time.Second)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(pod, client)
		_ = pod.Close()
	}()
	_, _ = io.Copy(client, pod)
}
