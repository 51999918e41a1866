package render

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Limits of one rendering.
const (
	maxOutput   = 64 << 20 // bytes
	maxDuration = 10 * time.Second
	maxCalls    = 1000 // nested calls of templates; text/template needs quadratic time to pass an error through them
)

var (
	errTooLong = fmt.Errorf("the output of the template exceeds %d MiB", maxOutput>>20)
	errTooSlow = fmt.Errorf("the template has not ended after %v; look for a long loop or a recursion", maxDuration)
	errTooDeep = fmt.Errorf("the template recurses more than %d times; check what each 'template' passes on", maxCalls)
	errEndless = errors.New("the template calls itself with the same value; check what each 'template' passes on")
)

// rendering is one execution of a template. It is the template's writer, and enforces the limits.
type rendering struct {
	ctx     context.Context
	tree    Tree
	output  bytes.Buffer
	calls   []any             // the calls of templates that have not returned
	invalid map[string]string // the addresses of the instances that the template does not get, by path
	service bool              // the template has asked for instances
}

// Write implements io.Writer.
func (r *rendering) Write(p []byte) (int, error) {
	if err := checkLength(r.output.Len() + len(p)); err != nil {
		return 0, err
	}
	return r.output.Write(p)
}

// step fails after the deadline or an interrupt.
func (r *rendering) step() (string, error) { return "", context.Cause(r.ctx) }

// enter begins a call of a template. A template sees only its dot, so a second call with the same node or text never ends.
func (r *rendering) enter(name string, dot any) (string, error) {
	var call any
	switch dot := dot.(type) {
	case *node:
		call = [2]any{name, *dot}
	case string:
		call = [2]any{name, dot}
	}
	switch {
	case call != nil && slices.Contains(r.calls, call):
		return "", errEndless
	case len(r.calls) > maxCalls:
		return "", errTooDeep
	}
	r.calls = append(r.calls, call)
	return r.step()
}

func (r *rendering) leave() string {
	r.calls = r.calls[:len(r.calls)-1]
	return ""
}
