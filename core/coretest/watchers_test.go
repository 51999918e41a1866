package coretest

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// This file runs on the virtual time of testing/synctest.

// watchedRoot is the subtree that the watchers write.
const watchedRoot = "/watched"

var (
	// writtenPaths are created, changed and deleted by the watchers.
	writtenPaths = []string{watchedRoot + "/a", watchedRoot + "/a/x", watchedRoot + "/b"}
	// watchedPaths also has nodes that other clients write, and that go with a session or a lease.
	watchedPaths = append([]string{watchedRoot, marksRoot, lockPath, leasedPath, "/register-0"}, writtenPaths...)
)

// transcript is all that a watcher has received on one connection, in order.
type transcript struct {
	session  int64
	received []received
	complete bool // the cluster can know how far the client has read
}

// received is a reply with its request, or an event.
type received struct {
	sdk.Message
	op sdk.Op
}

// watcher sets watches of all kinds, writes, and moves between the nodes as a ZooKeeper client does. It only records what it
// receives; checkWatches compares that with the committed transactions.
type watcher struct {
	*visitor
	transcripts []*transcript

	watches   map[watchKey]bool // that it sets again after a move
	lasting   bool              // it has asked for its persistent and recursive watches
	connected time.Time
}

// watchKey is a watch as a client knows it.
type watchKey struct {
	list watchList
	path string
}

// watchList is a list of sdk.Watches.
type watchList int

const (
	dataList watchList = iota
	existList
	childList
	persistentList
	recursiveList
)

// lists returns the lists of a request, by watchList.
func lists(w *sdk.Watches) []*[]string {
	return []*[]string{&w.Data, &w.Exist, &w.Child, &w.Persistent, &w.Recursive}
}

// run works until ctx ends.
func (w *watcher) run(ctx context.Context) {
	defer w.hangUp()
	for ctx.Err() == nil {
		node := w.rand.IntN(w.cluster.Size())
		if w.conn == nil && !w.comeBack(ctx, node) {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		switch choice := w.rand.IntN(24); {
		case choice < 2:
			w.listen(ctx, upTo(w.rand, 200*time.Millisecond))
			w.leave(ctx, time.Duration(choice)*upTo(w.rand, 200*time.Millisecond))
			pause(ctx, upTo(w.rand, 200*time.Millisecond))
		case choice == 2:
			w.overlap(ctx, node)
		case choice == 3:
			w.leave(ctx, 0)
			if w.open(ctx, node) { // it loses this connection before it has set its watches
				pause(ctx, upTo(w.rand, 200*time.Millisecond))
				w.confirm()
				w.current().complete = false
				w.hangUp()
			}
		case choice < 10 && !w.lasting:
			w.addLasting(ctx)
		case !w.ask(ctx, w.draw(), w.draw()):
			w.leave(ctx, upTo(w.rand, 500*time.Millisecond))
		}
		pause(ctx, upTo(w.rand, 120*time.Millisecond))
	}
}

func (w *watcher) current() *transcript { return w.transcripts[len(w.transcripts)-1] }

// open connects to a node, and begins a transcript.
func (w *watcher) open(ctx context.Context, node int) bool {
	if w.life == nil {
		w.watches, w.lasting = make(map[watchKey]bool), false
	}
	if !w.connect(ctx, node) {
		return false
	}
	w.transcripts, w.connected = append(w.transcripts, &transcript{session: w.info.ID}), time.Now()
	return true
}

// overlap resumes the session at a node before the old server has noticed that the client has left.
func (w *watcher) overlap(ctx context.Context, node int) {
	w.confirm()
	old := w.conn
	w.conn = nil
	opened := w.open(ctx, node)
	pause(ctx, upTo(w.rand, 200*time.Millisecond))
	if _ = old.Close(); opened { // never fails
		w.setWatches(ctx)
	}
}

// comeBack connects to a node, and sets the watches again if the session has lasted.
func (w *watcher) comeBack(ctx context.Context, node int) bool {
	return w.open(ctx, node) && w.setWatches(ctx)
}

func (w *watcher) setWatches(ctx context.Context) bool {
	again := &sdk.Watches{RelativeZxid: w.seen}
	for key := range w.watches {
		list := lists(again)[key.list]
		*list = append(*list, key.path)
		slices.Sort(*list)
	}
	if !w.ask(ctx, sdk.Op{Kind: sdk.OpSetWatches2, Watches: again}, sdk.Op{Kind: sdk.OpPing}) {
		w.hangUp()
	}
	return w.conn != nil
}

// addLasting asks for persistent and recursive watches, once in a session. They hide a missing event of a one-shot watch on
// the same node, so they cover only some nodes.
func (w *watcher) addLasting(ctx context.Context) {
	w.lasting = true
	if !w.ask(ctx, sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchPersistent, Path: w.pick(watchedPaths)},
		sdk.Op{Kind: sdk.OpAddWatch, Type: sdk.WatchRecursive, Path: w.pick([]string{marksRoot, writtenPaths[0], "/register-0"})}) {
		w.leave(ctx, 0)
	}
}

func (w *watcher) pick(paths []string) string { return paths[w.rand.IntN(len(paths))] }

// draw returns a random request.
func (w *watcher) draw() sdk.Op {
	written, watched := w.pick(writtenPaths), w.pick(watchedPaths)
	switch choice := w.rand.IntN(16); choice {
	case 0:
		return create(written)
	case 1:
		return sdk.Op{Kind: sdk.OpDelete, Path: written, Version: sdk.AnyVersion}
	case 2:
		return set(written, "")
	case 3:
		return sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpPut, Path: written}, set(watchedRoot, ""), set(written, "")}}
	case 4:
		return sdk.Op{Kind: sdk.OpRemoveWatches, Path: watched, Type: []sdk.WatchType{sdk.WatchData, sdk.WatchChildren}[w.rand.IntN(2)]}
	default:
		return sdk.Op{Kind: []sdk.OpKind{sdk.OpGetData, sdk.OpExists, sdk.OpGetChildren2}[choice%3], Path: watched, Watch: choice > 6}
	}
}

// ask sends requests, and reads until it has their replies. It returns false if the connection has failed.
func (w *watcher) ask(ctx context.Context, ops ...sdk.Op) bool {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	defer w.lives.touch(w.life)
	sent := time.Now()
	for i := range ops {
		if w.conn.Submit(ctx, uint64(i), &ops[i]) != nil {
			return false
		}
	}
	for replies := 0; replies < len(ops); {
		count, err := w.receive(ctx, sent, ops)
		if replies += count; err != nil {
			return false
		}
	}
	return true
}

// listen reads events for a time.
func (w *watcher) listen(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	for err := error(nil); err == nil; {
		_, err = w.receive(ctx, time.Time{}, nil)
	}
}

// receive records the next messages, and returns how many of them are replies to the requests.
func (w *watcher) receive(ctx context.Context, sent time.Time, ops []sdk.Op) (replies int, err error) {
	var batch [4]sdk.Message
	count, err := w.conn.Next(ctx, batch[:1+w.rand.IntN(len(batch))])
	for _, m := range batch[:count] {
		r := received{Message: m}
		if m.Event == nil {
			r.op = ops[m.Cookie]
			w.answered(sent, m)
			replies++
		}
		w.current().received = append(w.current().received, r)
		w.remember(r)
	}
	return replies, err
}

// remember keeps the list of watches up to date.
func (w *watcher) remember(r received) {
	if r.Event == nil {
		applyReply(w.watches, r)
		return
	}
	maps.DeleteFunc(w.watches, func(key watchKey, _ bool) bool { return key.list < persistentList && key.matches(*r.Event) })
}

// leave closes the connection after a time in which it reads nothing.
func (w *watcher) leave(ctx context.Context, unread time.Duration) {
	pause(ctx, unread)
	w.confirm()
	w.hangUp()
}

// confirm mostly tells the server how far the client has read, as a frontend does.
func (w *watcher) confirm() {
	lossless := !w.conn.process.pausedSince(w.connected) && !w.conn.process.dead() // otherwise Next may have dropped messages
	switch choice := w.rand.IntN(6); {
	case choice > 1 && lossless:
		w.confirmAll()
	case choice > 0:
		w.conn.Session.(sdk.Confirmer).Confirm(w.seen)
	}
}

// confirmAll tells the server that the client has read all that Next has returned.
func (w *watcher) confirmAll() {
	w.conn.Session.(sdk.Confirmer).Confirm(math.MaxInt64)
	w.current().complete = true
}
