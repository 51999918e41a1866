package recipes

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// nextName is the child of a value that has the one being rolled out.
const nextName = "next"

// rollout is a value that some instances use already.
type rollout struct {
	Percent int             `json:"percent"`
	Value   json.RawMessage `json:"value"`
}

// reaches reports whether an instance is among those that use the value. One that is stays among them when the percentage
// grows.
func (r rollout) reaches(instance, name string) bool {
	sum := sha256.Sum256([]byte(name + "/" + instance))
	return int(binary.BigEndian.Uint64(sum[:])%100) < r.Percent
}

// Publisher writes the values that programs follow with [Settings]. The value NAME is JSON in the node PATH/NAME.
//
// If a reply is lost and another program may have changed the value since, a method leaves that change as it is. Its error
// then wraps [client.ErrUnknownOutcome].
type Publisher struct {
	Client *client.Client
	Path   string    // the node that has a child for each value; made when missing
	ACL    []sdk.ACL // of the values; nil: that of the parent
}

// Set gives a value to all programs, but to those to which another one is being rolled out.
func (p *Publisher) Set(ctx context.Context, name string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("set %s: %w", name, err)
	}
	return p.write(ctx, sdk.JoinPath(p.Path, name), data)
}

// Stage gives a value to a part of the programs, in percent. The same programs have it when it is staged again with more.
func (p *Publisher) Stage(ctx context.Context, name string, value any, percent int) error {
	if percent < 0 || percent > 100 {
		return fmt.Errorf("stage %s: %d percent", name, percent)
	}
	data, err := json.Marshal(value)
	if err == nil {
		data, err = json.Marshal(rollout{percent, data})
	}
	if err != nil {
		return fmt.Errorf("stage %s: %w", name, err)
	}
	return p.write(ctx, p.next(name), data)
}

// Promote gives the staged value to all programs.
func (p *Publisher) Promote(ctx context.Context, name string) error {
	data, stat, err := p.Client.Get(ctx, p.next(name))
	if err != nil {
		return fmt.Errorf("promote %s: %w", name, err)
	}
	var staged rollout
	if err := json.Unmarshal(data, &staged); err != nil {
		return fmt.Errorf("promote %s: %w", name, err)
	}
	path := sdk.JoinPath(p.Path, name)
	promoted := func(next finding) bool {
		present, _, err := p.Client.Get(ctx, path)
		return err == nil && bytes.Equal(present, staged.Value) && wasDeleted(next)
	}
	return settle(ctx, p.Client, p.next(name), promoted, func() error {
		_, err := p.Client.Multi(ctx,
			sdk.Op{Kind: sdk.OpSetData, Path: path, Data: staged.Value, Version: sdk.AnyVersion},
			sdk.Op{Kind: sdk.OpDelete, Path: p.next(name), Version: stat.Version})
		return err
	})
}

// Withdraw takes the staged value back: all programs use the present one, or their initial one if none was set.
// It is a clean-up, so it also works with a context that has ended: see the package comment.
func (p *Publisher) Withdraw(ctx context.Context, name string) error {
	return deleteOnce(ctx, p.Client, p.next(name))
}

func (p *Publisher) next(name string) string {
	return sdk.JoinPath(sdk.JoinPath(p.Path, name), nextName)
}

// write sets or creates a node, at most once.
func (p *Publisher) write(ctx context.Context, path string, data []byte) error {
	for {
		err := lookAndSettle(ctx, p.Client, path, hasData(data), func() error {
			_, err := p.Client.Set(ctx, path, data, sdk.AnyVersion)
			return err
		})
		if errors.Is(err, sdk.CodeNoNode) {
			err = createOnce(ctx, p.Client, path, data, sdk.ModePersistent, p.ACL, hasData(data))
		}
		if !errors.Is(err, sdk.CodeNodeExists) {
			return err
		}
	}
}
