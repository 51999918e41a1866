package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

const judgeLimit = 5 * time.Minute

// judge prints the verdicts on a history. If it is refused, the folder gets the model's log and its picture of the history.
func judge(h *history, dir string) error {
	order, mismatch := findOrder(h)
	if mismatch == nil && h.highestCompacted > h.highestCompaction {
		mismatch = fmt.Errorf("a member has lost the history before revision %d, which no client has compacted", h.highestCompacted)
	}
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
	result := validate.ValidateAndReturnVisualize(log, validate.Config{}, append(slices.Clip(h.etcd), h.zookeeper), requests, judgeLimit)
	if err := result.Assumptions.Error(); err != nil {
		return err
	}
	verdicts := []validate.Result{validate.ResultFromError(mismatch), result.Linearization.Result, result.Watch, result.Serializable}
	for i, name := range []string{"order of writes", "linearizable", "watches", "reads at a revision"} {
		fmt.Printf("%s: %s\n", name, cmp.Or(verdicts[i].String(), "not judged"))
	}
	switch {
	case slices.ContainsFunc(verdicts, func(r validate.Result) bool { return r.Status == validate.Failure }):
		if err := result.Linearization.Visualize(log, filepath.Join(dir, "history.html")); err != nil {
			return err
		}
		return errRefused
	case slices.ContainsFunc(verdicts, func(r validate.Result) bool { return r.Status != validate.Success }):
		return fmt.Errorf("the model has not finished within %v", judgeLimit)
	case fromZooKeeper == 0:
		return fmt.Errorf("the ZooKeeper client has written nothing in %d revisions", len(h.log))
	}
	return nil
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
