package main

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// maxPipeline is how many commands of a client are on their way at once. It bounds the values that their replies hold.
const maxPipeline = 64

// pipeline holds commands that need one operation each: GET, and SET without options. A session does its operations in
// order, so those that a client has sent together go to the server together, and its writes share a sync of the disk.
type pipeline struct {
	ops  []sdk.Op
	keys []string // of each operation
}

// add takes a command, and reports whether it is one for the pipeline.
func (p *pipeline) add(k keys, name string, args []string) bool {
	var op sdk.Op
	switch {
	case name == "GET" && len(args) == 1:
		op.Kind = sdk.OpGetData
	case name == "SET" && len(args) == 2:
		op.Kind, op.Data = sdk.OpPut, []byte(args[1]) // without a lease: the key no longer expires
	default:
		return false
	}
	var err error
	if op.Path, err = k.path(args[0]); err != nil {
		return false
	}
	p.ops, p.keys = append(p.ops, op), append(p.keys, args[0])
	return true
}

// drain does the commands of the pipeline, and answers them.
func (c *client) drain(ctx context.Context) error {
	p := &c.pipeline
	if len(p.ops) == 0 {
		return nil
	}
	replies, err := c.caller.CallAll(ctx, p.ops...)
	for i := range replies {
		if err := c.say(replyTo(p.keys[i], &replies[i])); err != nil {
			return err
		}
	}
	clear(p.ops)
	clear(p.keys)
	p.ops, p.keys = p.ops[:0], p.keys[:0]
	return err
}

// replyTo turns the server's reply to an operation of the pipeline into that of Redis.
func replyTo(key string, m *sdk.Message) reply {
	switch {
	case m.Kind == sdk.OpGetData && (m.Code == sdk.OK || m.Code == sdk.CodeNoNode):
		return value(m.Result.Data)
	case m.Code == sdk.OK:
		return replyOK
	}
	return failure(refused(key, m).Error())
}
