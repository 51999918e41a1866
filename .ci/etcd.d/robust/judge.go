package main

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// judge prints the verdicts on a history. If it is refused, the folder gets the model's log and its picture of the history.
func judge(h *history, dir string, limit time.Duration) error {
	printOutages(h)
	unexplained := checkErrors(h) // before findOrder removes them
	order, mismatch := findOrder(h)
	fromZooKeeper := printCounts(h, order)
	requests := order.requests
	if mismatch != nil { // the model then judges only the answers
		requests = nil
	}
	file, err := os.Create(filepath.Join(dir, "model.log"))
	if err != nil {
		return err
	}
	defer file.Close()
	log := zap.New(zapcore.NewCore(zapcore.NewConsoleEncoder(zap.NewDevelopmentEncoderConfig()), file, zap.InfoLevel))
	result := validate.ValidateAndReturnVisualize(log, validate.Config{}, append(slices.Clip(h.etcd), h.zookeeper), requests, limit)
	if err := result.Assumptions.Error(); err != nil {
		return err
	}
	verdicts := []validate.Result{
		validate.ResultFromError(unexplained), validate.ResultFromError(mismatch), result.Linearization.Result, result.Watch, result.Serializable,
		validate.ResultFromError(h.renewals.check()),
	}
	for i, name := range []string{"errors", "order of writes", "linearizable", "watches", "reads at a revision", "renewals"} {
		fmt.Printf("%s: %s\n", name, cmp.Or(verdicts[i].String(), "not judged"))
	}
	switch {
	case slices.ContainsFunc(verdicts, func(r validate.Result) bool { return r.Status == validate.Failure }):
		if l := result.Linearization; l.Status == validate.Failure || l.Status == validate.Success { // Visualize skips the first
			return errors.Join(errRefused, porcupine.VisualizePath(l.Model, l.Info, filepath.Join(dir, "history.html")))
		}
		return errRefused
	case slices.ContainsFunc(verdicts, func(r validate.Result) bool { return r.Status != validate.Success }):
		return fmt.Errorf("the model has not finished within %v", limit)
	case fromZooKeeper == 0:
		return fmt.Errorf("the ZooKeeper client has written nothing in %d revisions", len(h.log))
	}
	return nil
}

// printOutages prints the number of faults of each kind, and of the operations that have begun and succeeded during one.
func printOutages(h *history) {
	if len(h.outages) == 0 {
		return
	}
	var kinds []string
	for _, name := range faultNames() {
		if n := len(slices.DeleteFunc(slices.Clone(h.outages), func(o outage) bool { return o.name != name })); n > 0 {
			kinds = append(kinds, fmt.Sprint(n, " ", name))
		}
	}
	count := func(ops iter.Seq[porcupine.Operation]) (reads, writes int) {
		for op := range ops {
			during := func(o outage) bool { return o.begin.Nanoseconds() < op.Call && op.Return < o.end.Nanoseconds() }
			switch request := op.Input.(model.EtcdRequest); {
			case op.Output.(model.MaybeEtcdResponse).Error != "" || !slices.ContainsFunc(h.outages, during):
			case request.IsRead():
				reads++
			default:
				writes++
			}
		}
		return reads, writes
	}
	reads, writes := count(h.etcdOperations())
	_, fromZooKeeper := count(slices.Values(h.zookeeper.KeyValue))
	fmt.Printf("%d faults: %s\n", len(h.outages), strings.Join(kinds, ", "))
	fmt.Printf("during them, %d reads and %d writes of etcd's clients have succeeded, and %d writes of ZooKeeper's\n",
		reads, writes, fromZooKeeper)
}

// printCounts prints the size of a history, and returns the number of revisions that the ZooKeeper client has made.
func printCounts(h *history, o *order) (fromZooKeeper int) {
	operations, events, unanswered, applied := len(h.zookeeper.KeyValue), 0, 0, 0
	for _, r := range h.etcd {
		operations, events = operations+len(r.KeyValue), events+r.WatchEventCount()
	}
	for _, w := range o.writes {
		if !w.answered() {
			unanswered++
		}
		if w.revision != 0 && !w.answered() {
			applied++
		}
		if w.revision != 0 && w.zookeeper {
			fromZooKeeper++
		}
	}
	fmt.Printf("%d operations, %d events, %d revisions (%d by ZooKeeper's client); %d writes got an error, and %d of them were applied\n",
		operations, events, len(h.log), fromZooKeeper, unanswered, applied)
	return fromZooKeeper
}
