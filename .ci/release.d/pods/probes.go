package main

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
)

// hurry is how much faster than in the manifests the probes follow each other. Their time-outs stay.
const hurry = 10

// health is what the probes of one container say.
type health struct {
	mu      sync.Mutex // guards the fields below
	ready   bool
	changed chan struct{} // closed when ready changes, and replaced
	killed  bool          // Kubernetes would have ended the container, because it did not answer
}

func newHealth() *health { return &health{changed: make(chan struct{})} }

// watch runs the probes of a pod until ctx ends. The other two begin when the startup probe has passed.
func (h *health) watch(ctx context.Context, p *pod) {
	c := p.m.container()
	repeat(ctx, p, c.StartupProbe, func(passed bool, failures int32) bool { return !passed && h.survives(c.StartupProbe, failures) })
	var both sync.WaitGroup
	both.Go(func() {
		repeat(ctx, p, c.ReadinessProbe, func(passed bool, failures int32) bool {
			if passed || failures >= threshold(c.ReadinessProbe) {
				h.setReady(passed)
			}
			return true
		})
		h.setReady(false)
	})
	both.Go(func() {
		repeat(ctx, p, c.LivenessProbe, func(_ bool, failures int32) bool { return h.survives(c.LivenessProbe, failures) })
	})
	both.Wait()
}

// survives reports whether Kubernetes lets a container run after so many failures of a probe, and records it if not.
func (h *health) survives(probe *core.Probe, failures int32) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.killed = h.killed || failures >= threshold(probe)
	return !h.killed
}

// threshold is failureThreshold with the default of Kubernetes.
func threshold(probe *core.Probe) int32 {
	if probe.FailureThreshold == 0 {
		return 3
	}
	return probe.FailureThreshold
}

// repeat asks until ctx ends or tell returns false. It counts the failures since the last success.
func repeat(ctx context.Context, p *pod, probe *core.Probe, tell func(passed bool, failures int32) bool) {
	timeout := time.Duration(max(1, probe.TimeoutSeconds)) * time.Second
	ticker := time.NewTicker(time.Duration(probe.PeriodSeconds) * time.Second / hurry)
	defer ticker.Stop()
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	for failures := int32(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		resp, err := client.Get(p.url(probe))
		passed := err == nil && resp.StatusCode < 400
		if err == nil {
			_ = resp.Body.Close()
		}
		if failures++; passed {
			failures = 0
		}
		if !tell(passed, failures) {
			return
		}
	}
}

func (h *health) setReady(ready bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ready != ready {
		h.ready = ready
		close(h.changed)
		h.changed = make(chan struct{})
	}
}

// await waits until the pod is ready, or has ended.
func (h *health) await(ctx context.Context, ended <-chan struct{}) error {
	for {
		h.mu.Lock()
		ready, changed := h.ready, h.changed
		h.mu.Unlock()
		if ready {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ended:
			return errors.New("its process has ended")
		case <-changed:
		}
	}
}

func (h *health) wasKilled() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.killed
}
