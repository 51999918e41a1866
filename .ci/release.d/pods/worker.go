package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// worker runs one pod, and reports its state to the API server. It logs what no pod of the chart may need with FAULT.
type worker struct {
	node    *node
	pod     *core.Pod
	address netip.Addr

	terminating, killed context.Context // end when the pod is being deleted, and when it is gone
	terminate, kill     context.CancelFunc
	done                chan struct{} // closed when run has returned
}

func newWorker(n *node, pod *core.Pod, address netip.Addr) *worker {
	w := &worker{node: n, pod: pod, address: address, done: make(chan struct{})}
	w.killed, w.kill = context.WithCancel(context.Background())
	w.terminating, w.terminate = context.WithCancel(w.killed)
	return w
}

func (w *worker) path() string { return volumes{w.node, w.pod}.path("pods", w.pod.Name) }

// run takes the pod through its life, after the end of the earlier pod of its name, if there is one.
func (w *worker) run(earlier *worker) {
	defer close(w.done)
	if earlier != nil {
		<-earlier.done
	}
	var folders map[string]string
	scheduled := w.retry(w.terminating, func() (err error) {
		folders, err = volumes{w.node, w.pod}.prepare()
		return err
	}) && w.retry(w.terminating, func() error {
		binding := fields{"metadata": fields{"name": w.pod.Name, "uid": w.pod.UID}, "target": fields{"name": "node"}}
		return w.node.api.call(http.MethodPost, w.path()+"/binding", binding, nil)
	})
	if scheduled {
		if err := w.runContainer(folders); err != nil {
			log.Printf("FAULT: %s: %v", w.pod.Name, err)
		}
	}
	if w.terminating.Err() != nil {
		options := fields{"gracePeriodSeconds": 0, "preconditions": fields{"uid": w.pod.UID}}
		w.retry(w.killed, func() error { return w.node.api.call(http.MethodDelete, w.path(), options, nil) })
	}
}

// retry calls try until it succeeds, and reports whether it did before ctx ended.
func (w *worker) retry(ctx context.Context, try func() error) bool {
	for last := ""; ctx.Err() == nil; time.Sleep(poll) {
		err := try()
		if err == nil {
			return true
		}
		if err.Error() != last {
			last = err.Error()
			log.Printf("%s waits: %.200s", w.pod.Name, last)
		}
	}
	return false
}

// runContainer starts the container as often as the pod's policy says.
func (w *worker) runContainer(folders map[string]string) (err error) {
	folder, network := filepath.Join(w.node.folder, "pods", w.pod.Name), "p"+string(w.pod.UID[:8])
	if err := errors.Join(os.MkdirAll(folder, 0o755), connect(network, w.address)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect(network)) }()
	c, err := w.node.newContainer(w.pod, folders, network)
	if err != nil {
		return err
	}
	output, err := os.OpenFile(filepath.Join(folder, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = output.Close() }()
	for {
		process := exec.CommandContext(w.killed, "/bin/sh", append([]string{c.script}, c.args...)...)
		process.Stdout, process.Stderr = output, output
		process.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
		if err := process.Start(); err != nil {
			return err
		}
		log.Printf("%s runs at %s", w.pod.Name, w.address)
		failure := w.supervise(process)
		log.Printf("%s has ended: %v", w.pod.Name, process.ProcessState)
		policy := w.pod.Spec.RestartPolicy
		if w.terminating.Err() != nil || policy == core.RestartPolicyNever || policy == core.RestartPolicyOnFailure && failure == nil {
			w.report(map[bool]core.PodPhase{true: core.PodSucceeded, false: core.PodFailed}[failure == nil], false)
			return nil
		}
		log.Printf("FAULT: %s must be restarted", w.pod.Name)
		w.report(core.PodRunning, false)
		time.Sleep(10 * poll)
	}
}

// supervise probes a process, stops it when the pod is deleted, and returns the error with which it has ended.
func (w *worker) supervise(process *exec.Cmd) error {
	running, ended := context.WithCancel(context.Background())
	var helpers sync.WaitGroup // end with running
	helpers.Go(func() {
		w.report(core.PodRunning, false)
		probes := prober{&w.pod.Spec.Containers[0], w.address}
		if !probes.watch(running, func(ready bool) { w.report(core.PodRunning, ready) }) {
			_ = process.Process.Kill()
		}
	})
	helpers.Go(func() {
		select {
		case <-running.Done():
			return
		case <-w.terminating.Done():
		}
		if w.killed.Err() == nil {
			_ = process.Process.Signal(syscall.SIGTERM)
		}
		select {
		case <-running.Done():
		case <-time.After(time.Duration(*w.pod.Spec.TerminationGracePeriodSeconds) * time.Second):
			log.Printf("FAULT: %s has not stopped within its grace period", w.pod.Name)
			_ = process.Process.Kill()
		}
	})
	defer helpers.Wait()
	defer ended()
	return process.Wait()
}

// report writes the status of the pod.
func (w *worker) report(phase core.PodPhase, ready bool) {
	condition := core.PodCondition{Type: core.PodReady, Status: core.ConditionFalse, LastTransitionTime: meta.Now()}
	if ready {
		condition.Status = core.ConditionTrue
	}
	address := w.address.String()
	status := core.PodStatus{Phase: phase, PodIP: address, PodIPs: []core.PodIP{{IP: address}}, Conditions: []core.PodCondition{condition}}
	patch := fields{"metadata": fields{"uid": w.pod.UID}, "status": status}
	w.retry(w.killed, func() error { return w.node.api.call(http.MethodPatch, w.path()+"/status", patch, nil) })
}
