package consumers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

const (
	parallelDeclarations = 16

	// metadataRedeclaring is in a stream's metadata from before the first declaration until the stream is marked for the gap.
	// If the publisher stops in between, its successor finds no missing consumer, and must still ask for that gap.
	metadataRedeclaring = "grove.redeclaring"
)

// isRecent reports whether a stream may still get the consumers of its predecessor. An older stream may have run without
// a record of its consumers, or have outlived a restore. Its clients may have deleted those consumers.
func isRecent(info *jetstream.StreamInfo) bool { return time.Since(info.Created) < time.Hour }

// IsRedeclaring reports whether a stream will get a gap for the consumers that are being declared again.
func IsRedeclaring(info *jetstream.StreamInfo) bool {
	return info.Config.Metadata[metadataRedeclaring] != ""
}

// redeclare creates the saved consumers that the stream lacks, and then asks for a gap and a snapshot. Those follow the
// start of a consumer under every deliver policy, so its settings need no change.
func (r *recorder) redeclare(ctx context.Context, now inventory) error {
	missing := maps.Clone(r.saved.Consumers)
	maps.DeleteFunc(missing, func(name string, _ savedConsumer) bool { return now.names[name] })
	if len(missing) == 0 && !IsRedeclaring(now.info) {
		return nil
	}
	if r.Debts != nil {
		_, err := jsapi.ChangeStream(ctx, r.JetStream.Conn(), r.Name, func(info *jetstream.StreamInfo) error {
			info.Config.Metadata[metadataRedeclaring] = "true"
			return nil
		})
		if err != nil {
			return err
		}
	}
	var declaring errgroup.Group
	declaring.SetLimit(parallelDeclarations)
	for name, c := range missing {
		declaring.Go(func() error { return r.declare(ctx, name, c) })
	}
	err := declaring.Wait()
	if err != nil {
		return err
	}
	if r.ID == 0 && r.Name == r.Names.stream {
		err = r.keepOwners(ctx)
		if err != nil {
			r.log.Warn("restored NATS consumers have no owner until their programs declare them again", "error", err)
		}
	}
	if r.Debts != nil {
		_, err = r.Debts.Add(ctx, r.JetStream, r.Name, func(info *jetstream.StreamInfo) error {
			delete(info.Config.Metadata, metadataRedeclaring)
			return nil
		})
		if err != nil {
			return err
		}
	}
	r.log.Info("the durable NATS consumers of a replaced stream are declared again", "consumers", len(r.saved.Consumers))
	return nil
}

// noteLosses notes a loss for the saved consumers that receive no gap. If their programs have declared them before Grove,
// the publisher cannot tell them from new consumers.
func (r *recorder) noteLosses(ctx context.Context, now inventory) error {
	var untold []string
	at := time.Now()
	for name, c := range now.durables {
		var config jetstream.ConsumerConfig
		if _, saved := r.saved.Consumers[name]; !saved || json.Unmarshal(c.Config, &config) == nil && receivesGaps(r.Prefix, config) {
			continue
		}
		untold = append(untold, name)
		if c.Created.After(at) { // by the clock of another member
			at = c.Created
		}
	}
	if r.Debts == nil || len(untold) == 0 {
		return nil
	}
	_, err := jsapi.ChangeStream(ctx, r.JetStream.Conn(), r.Name, func(info *jetstream.StreamInfo) error {
		publisher.NoteLoss(info, at, untold)
		return nil
	})
	return err
}

// declare creates a consumer. It returns only the errors that a retry can fix.
func (r *recorder) declare(ctx context.Context, name string, c savedConsumer) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	request := server.CreateConsumerRequest{Stream: r.Name, Action: server.ActionCreate}
	err := json.Unmarshal(c.Config, &request.Config)
	if err == nil {
		request.Config.Name = name
		err = jsapi.CreateConsumer(ctx, r.JetStream.Conn(), request, r.log)
		if err != nil && !jsapi.IsRefusal(err) {
			return fmt.Errorf("declare the consumer %s: %w", name, err)
		}
	}
	if err != nil && !server.IsNatsErr(err, server.JSConsumerAlreadyExists) { // otherwise its program was faster
		r.log.Warn("a saved NATS consumer cannot be restored: its program must declare it again", "consumer", name, "error", err)
	}
	return nil
}

// keepOwners gives the declarations of the saved consumers the creation times of their successors.
func (r *recorder) keepOwners(ctx context.Context) error {
	now, err := r.list(ctx)
	if err != nil {
		return err
	}
	session, err := treeclient.Open(ctx, r.Host)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	var writes []sdk.Op
	for name, c := range now.durables {
		node, err := session.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: r.Names.path(name)})
		if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return err
		}
		var d declaration
		if old, saved := r.saved.Consumers[name]; saved && json.Unmarshal(node.Data, &d) == nil && d.Created.Equal(old.Created) {
			d.Created = c.Created
			data, _ := json.Marshal(d) // cannot fail
			writes = append(writes, sdk.Op{Kind: sdk.OpSetData, Path: r.Names.path(name), Data: data, Version: node.Stat.Version})
		}
	}
	_, err = session.CallAll(ctx, writes...) // a newer declaration has another version, and stays
	return err
}
