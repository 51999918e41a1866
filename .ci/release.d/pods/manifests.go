package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// manifests is what the test uses of the objects in a file.
type manifests struct {
	set      *apps.StatefulSet
	services map[string]*core.Service
	configs  map[string]*core.ConfigMap
	budget   *policy.PodDisruptionBudget
}

// readManifests decodes a file as a strict Kubernetes server does: unknown and repeated fields are errors.
func readManifests(name string) (*manifests, error) {
	scheme := runtime.NewScheme()
	if err := errors.Join(apps.AddToScheme(scheme), core.AddToScheme(scheme), policy.AddToScheme(scheme)); err != nil {
		return nil, err
	}
	decoder := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	m := &manifests{services: make(map[string]*core.Service), configs: make(map[string]*core.ConfigMap)}
	documents := yaml.NewDocumentDecoder(io.NopCloser(bytes.NewReader(text)))
	defer func() { _ = documents.Close() }()
	buffer := make([]byte, len(text)+1)
	for i := 1; ; i++ {
		n, err := documents.Read(buffer)
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%s, document %d: %w", name, i, err)
		}
		object, kind, err := decoder.Decode(buffer[:n], nil, nil)
		if err != nil {
			return nil, fmt.Errorf("%s, document %d: %w", name, i, err)
		}
		switch object := object.(type) {
		case *apps.StatefulSet:
			m.set = object
		case *core.Service:
			m.services[object.Name] = object
		case *core.ConfigMap:
			m.configs[object.Name] = object
		case *policy.PodDisruptionBudget:
			m.budget = object
		default:
			return nil, fmt.Errorf("%s, document %d: the test does not know what to do with a %s", name, i, kind.Kind)
		}
	}
	return m, m.check()
}

// minStartSeconds is the least time that a server must have before its first answer.
const minStartSeconds = 600

// check finds mistakes that the types allow, and that Kubernetes finds only while the pods run, or never.
func (m *manifests) check() error {
	if m.set == nil || m.budget == nil {
		return errors.New("a StatefulSet or a PodDisruptionBudget is missing")
	}
	names := m.services[m.set.Spec.ServiceName]
	if names == nil || names.Spec.ClusterIP != core.ClusterIPNone || !names.Spec.PublishNotReadyAddresses {
		return fmt.Errorf("the pods have no names before they are ready: service %q", m.set.Spec.ServiceName)
	}
	if probe := m.container().StartupProbe; probe == nil || probe.PeriodSeconds*threshold(probe) < minStartSeconds {
		return fmt.Errorf("no startup probe gives a server %d s to load a large tree", minStartSeconds)
	}
	labels := m.set.Spec.Template.Labels
	selectors := map[string]map[string]string{"StatefulSet": m.set.Spec.Selector.MatchLabels, "PodDisruptionBudget": m.budget.Spec.Selector.MatchLabels}
	for name, service := range m.services {
		selectors["service "+name] = service.Spec.Selector
		for _, port := range service.Spec.Ports {
			if _, err := m.port(port.Port); err != nil {
				return fmt.Errorf("service %s: %w", name, err)
			}
		}
	}
	for of, selector := range selectors {
		for key, value := range selector {
			if labels[key] != value {
				return fmt.Errorf("%s does not select the pods: %s is %q, and not %q", of, key, labels[key], value)
			}
		}
	}
	return nil
}

func (m *manifests) container() *core.Container { return &m.set.Spec.Template.Spec.Containers[0] }

// port is the name of a port of the container.
func (m *manifests) port(number int32) (string, error) {
	for _, port := range m.container().Ports {
		if port.ContainerPort == number {
			return port.Name, nil
		}
	}
	return "", fmt.Errorf("the container has no port %d", number)
}
