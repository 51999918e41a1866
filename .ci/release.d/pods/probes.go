package main

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
)

// prober runs the probes of a container, at the intervals of its spec. A container has all three probes, or none.
type prober struct {
	container *core.Container
	address   netip.Addr
}

// watch calls setReady for each change of readiness. It returns true when ctx ends, and false if the container must be killed.
func (p prober) watch(ctx context.Context, setReady func(bool)) (alive bool) {
	c := p.container
	if c.StartupProbe == nil {
		return true
	}
	alive = true
	p.repeat(ctx, c.StartupProbe, func(failures int32) bool {
		alive = failures < c.StartupProbe.FailureThreshold
		return alive && failures > 0
	})
	if !alive {
		return false
	}
	var readiness sync.WaitGroup // ends with ctx
	defer readiness.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	readiness.Go(func() {
		ready := false
		p.repeat(ctx, c.ReadinessProbe, func(failures int32) bool {
			if ready && failures >= c.ReadinessProbe.FailureThreshold || !ready && failures == 0 {
				ready = !ready
				setReady(ready)
			}
			return true
		})
	})
	p.repeat(ctx, c.LivenessProbe, func(failures int32) bool {
		alive = failures < c.LivenessProbe.FailureThreshold
		return alive
	})
	return alive
}

// repeat asks until ctx ends or tell returns false. It counts the failures since the last success.
func (p prober) repeat(ctx context.Context, probe *core.Probe, tell func(failures int32) bool) {
	ticker := time.NewTicker(time.Duration(probe.PeriodSeconds) * time.Second)
	defer ticker.Stop()
	client := http.Client{Timeout: time.Duration(probe.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for failures := int32(0); ; {
		failures++
		if response, err := client.Get(p.url(probe)); err == nil {
			_ = response.Body.Close()
			if response.StatusCode < 400 {
				failures = 0
			}
		}
		if !tell(failures) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// url returns where a probe asks.
func (p prober) url(probe *core.Probe) string {
	port := probe.HTTPGet.Port.IntVal
	for _, named := range p.container.Ports {
		if named.Name == probe.HTTPGet.Port.StrVal {
			port = named.ContainerPort
		}
	}
	return fmt.Sprintf("http://%s:%d%s", p.address, port, probe.HTTPGet.Path)
}
