package render

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"text/template"
	"time"
)

// Limits of one rendering.
const (
	maxOutput   = 64 << 20  // bytes
	maxMemory   = 512 << 20 // bytes by which the live heap may grow
	maxDuration = 10 * time.Second
	maxBlocks   = 100_000 // around a call of a template; they fill the stack
	maxRanges   = 1000    // among those blocks; text/template needs quadratic time to pass an error through them
)

var (
	errTooLong  = fmt.Errorf("the output of the template exceeds %d MiB", maxOutput>>20)
	errTooLarge = fmt.Errorf("the template needs more than %d MiB of memory; look for a recursion", maxMemory>>20)
	errTooSlow  = fmt.Errorf("the template has not ended after %v; look for a long loop or a recursion", maxDuration)
	errTooDeep  = fmt.Errorf("the template recurses through more than %d ranges or %d blocks; check what each 'template' passes on",
		maxRanges, maxBlocks)
)

// noValue is what text/template writes for nil.
const noValue = "<no value>"

// rendering is one execution of a template. It is the template's writer, and enforces the limits.
type rendering struct {
	ctx  context.Context
	stop context.CancelCauseFunc
	tree Tree
	turn chan struct{} // guards tree: it holds a value while the template reads the tree, and after run has returned

	// The goroutine of the template owns these fields until the template has ended.
	output         bytes.Buffer
	missing        bool // an action has written noValue
	warnings       map[string]bool
	zeroLines      map[int]bool // the lines that have treated a document's 0 as false
	blocks, ranges int          // around the current call of a template
}

// run executes a template in a goroutine, and reports whether the template has ended by itself. Otherwise the goroutine
// exits at its next write or read, and run does not wait for that.
func (r *rendering) run(ctx context.Context, parsed *template.Template) (ended bool, _ error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxDuration, errTooSlow)
	defer cancel()
	r.ctx, r.stop = context.WithCancelCause(ctx)
	r.turn = make(chan struct{}, 1)
	own := template.Must(parsed.Clone()).Funcs(template.FuncMap{nestFunction: r.nest, zeroFunction: r.noteZero}) // Clone cannot fail
	heapLimit := readMetric("/memory/classes/heap/objects:bytes") + maxMemory
	result := make(chan error, 1)
	go func() { result <- own.Execute(r, &node{r, "."}) }()
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case err := <-result:
			return true, err
		case <-r.ctx.Done():
			r.turn <- struct{}{}
			return false, context.Cause(r.ctx)
		case <-tick:
			if readMetric("/gc/heap/live:bytes") > heapLimit {
				r.stop(errTooLarge)
			}
		}
	}
}

func readMetric(name string) uint64 {
	samples := []metrics.Sample{{Name: name}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}

// Write implements io.Writer. It ends the goroutine of a stopped rendering, because an error is slow in a recursion.
func (r *rendering) Write(p []byte) (int, error) {
	if r.output.Len()+len(p) > maxOutput {
		r.stop(errTooLong)
	}
	if r.ctx.Err() != nil {
		runtime.Goexit()
	}
	r.missing = r.missing || string(p) == noValue
	return r.output.Write(p)
}

// nest counts the blocks and ranges that a call of a template enters or leaves.
func (r *rendering) nest(blocks, ranges int) string {
	r.blocks, r.ranges = r.blocks+blocks, r.ranges+ranges
	if r.blocks > maxBlocks || r.ranges > maxRanges {
		r.stop(errTooDeep)
	}
	return ""
}

// noteZero returns a value whose truth the template tests in a line.
func (r *rendering) noteZero(line int, value any) any {
	if _, isZero := value.(zero); isZero {
		r.zeroLines[line] = true
	}
	return value
}

// readTree calls a method of the tree, or ends the goroutine of a stopped rendering.
func readTree[T any](r *rendering, method func(name string) T, name string) T {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-r.ctx.Done():
		runtime.Goexit()
	}
	return method(name)
}
