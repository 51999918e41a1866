package natsconsumers

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
)

// Names describes the consumers of some streams of accounts, durable consumers first. It implements core.Config.Consumers.
func (c *Client) Names(ctx context.Context, streams []int64) (names []string, complete bool) {
	var listing struct {
		Consumers []struct {
			Stream        int64
			Account, Name string
			Durable       bool
		}
		Note string
	}
	text, err := c.List(ctx, false, nil, streams)
	if err != nil || json.Unmarshal(text, &listing) != nil {
		return nil, false
	}
	var ephemeral []string
	for _, consumer := range listing.Consumers {
		name := fmt.Sprintf("%q of %s (stream %d)", consumer.Name, consumer.Account, consumer.Stream)
		switch {
		case consumer.Stream == 0: // an open server lists its shared stream and the subscriptions without an account
		case consumer.Durable:
			names = append(names, name)
		default:
			ephemeral = append(ephemeral, name)
		}
	}
	slices.Sort(names)
	return append(names, ephemeral...), listing.Note == ""
}
