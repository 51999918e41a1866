package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// command does what one line says. The error is a fault of the connection or the session; what is wrong with the
// command is told to the client.
func (c *client) command(ctx context.Context, line string) error {
	word, rest, _ := strings.Cut(strings.TrimSuffix(line, "\r"), " ")
	path, text, _ := strings.Cut(rest, " ")
	if strings.EqualFold(word, "LOGIN") {
		return c.logIn(ctx, strings.Replace(rest, " ", ":", 1))
	}
	if err := sdk.ValidatePath(path); err != nil && word != "" {
		return c.say("ERR", err)
	}
	switch strings.ToUpper(word) {
	case "":
		return nil
	case "GET":
		return c.get(ctx, path)
	case "SET":
		return c.set(ctx, path, text)
	case "DEL":
		return c.del(ctx, path)
	case "WATCH":
		return c.watch(ctx, path)
	}
	return c.say("ERR", fmt.Sprintf("%q is not LOGIN, GET, SET, DEL or WATCH", word))
}

// logIn logs the session in with USER:PASSWORD or a token.
func (c *client) logIn(ctx context.Context, secret string) error {
	_, err := c.nodes.Do(ctx, sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte(secret)})
	return c.answer(err, "OK")
}

func (c *client) get(ctx context.Context, path string) error {
	node, err := c.nodes.Get(ctx, path)
	return c.answer(err, "VALUE", show(node.Data))
}

func (c *client) del(ctx context.Context, path string) error {
	_, err := c.nodes.Delete(ctx, path)
	return c.answer(err, "OK")
}

// set changes the node, or creates it and its parents.
func (c *client) set(ctx context.Context, path, text string) error {
	data, err := parse(text)
	if err == nil {
		_, err = c.nodes.Put(ctx, path, data)
	}
	return c.answer(err, "OK")
}

// answer says the words, or why the request has failed.
func (c *client) answer(err error, words ...any) error {
	if err != nil {
		return c.say("ERR", strings.Join(strings.Fields(err.Error()), " ")) // on one line
	}
	return c.say(words...)
}

// watch says what the node is, now and after each change, until the client hangs up. A watch is good for one event,
// so each look leaves a new one: no change goes unseen, but several may be seen as one.
func (c *client) watch(ctx context.Context, path string) error {
	for {
		words, err := c.look(ctx, path)
		if failed := c.answer(err, words); failed != nil || err != nil {
			return failed
		}
		if err := c.event(ctx); err != nil {
			return err
		}
	}
}

// look returns what the node is and leaves a watch on it, also when there is no node.
func (c *client) look(ctx context.Context, path string) (string, error) {
	for {
		node, err := c.nodes.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: path, Watch: true})
		if !errors.Is(err, sdk.CodeNoNode) {
			return "VALUE " + show(node.Data), err
		}
		_, err = c.nodes.Do(ctx, sdk.Op{Kind: sdk.OpExists, Path: path, Watch: true})
		if errors.Is(err, sdk.CodeNoNode) {
			return "NONE", nil
		}
		if err != nil {
			return "", err
		} // else it has been created since
	}
}

// event waits for one.
func (c *client) event(ctx context.Context) error {
	for {
		select {
		case <-c.caller.Events():
			return nil
		case <-c.caller.Done():
			return c.caller.Err()
		case _, ok := <-c.lines:
			if !ok {
				return errHungUp
			}
			if err := c.say("ERR watching: hang up to end it"); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
