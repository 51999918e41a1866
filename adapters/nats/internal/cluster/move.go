package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
)

// When a standalone server joins the NATS cluster, its member restores each of its streams there, with the consumers as
// they are. Only an upgrade or a change of the settings brings several members with the same stream together. Then one
// restores its copy, and adds the consumers of the others to the archive: no request can give a consumer any place under
// any policy.

// The keys in the metadata of a restored stream.
const (
	metadataOrigin = "grove.from"   // the member that has restored it
	metadataMerged = "grove.merged" // the standalone streams whose consumers it has
)

// placesSubject, followed by a member's id, is the subject on which that member tells the places of its consumers.
const placesSubject = "_GROVE_INBOX.members.places."

// ownStreams gives access to the streams of this member's standalone server. One goroutine uses it.
type ownStreams struct {
	cluster        *Cluster
	streams        []jetstream.Stream   // that of the changes comes last
	places         map[string]placeList // by the name of the stream; it does not change
	end            int64                // the zxid at which the stream of changes ends; -1 if there is none
	conn           *nats.Conn
	stop           func()
	streamAccounts []*ownAccount
	debts          publisher.Debts
}

// placeList holds the consumers of one standalone stream.
type placeList struct {
	Mark   string  `json:"mark"` // identifies the stream in metadataMerged
	Places []place `json:"places"`
}

// openOwnStreams opens the streams, and tells other members their consumers until close. Changes names the stream of
// changes.
func openOwnStreams(ctx context.Context, config embedded.Config, c *Cluster, changes string) (*ownStreams, error) {
	conn, stop, err := embedded.OpenStore(config)
	if err != nil {
		return nil, err
	}
	o := &ownStreams{cluster: c, places: map[string]placeList{}, end: -1, conn: conn, stop: stop}
	o.debts = publisher.Debts{Dir: config.StoreDir, Account: server.DEFAULT_GLOBAL_ACCOUNT}
	var answers *nats.Subscription
	err = errors.Join(o.read(ctx, changes), o.readAccounts(ctx, config.StoreDir, changes))
	if err == nil {
		answers, err = c.roll.conn.Subscribe(placesSubject+c.self, func(request *nats.Msg) {
			if request.Subject != request.Sub.Subject { // a client can have a stream's messages sent here
				return
			}
			text, _ := json.Marshal(o.places[string(request.Data)]) // cannot fail
			if request.Respond(text) != nil {
				_ = request.Respond([]byte("{}")) // the list is too long, so this member adds its consumers later
			}
		})
	}
	if err != nil {
		stop()
		return nil, err
	}
	o.stop = func() { _ = answers.Unsubscribe(); stop() }
	return o, nil
}

// read lists the complete streams, and the places of their consumers.
func (o *ownStreams) read(ctx context.Context, changes string) error {
	js, err := jetstream.New(o.conn)
	if err != nil {
		return err
	}
	streams, err := askStreams(ctx, js)
	if err != nil {
		return err
	}
	for _, stream := range streams {
		info := stream.CachedInfo()
		if !restore.Complete(info) {
			continue
		}
		list := placeList{Mark: fmt.Sprintf("%s@%d", o.cluster.self, info.Created.UnixNano())}
		if list.Places, err = readPlaces(ctx, o.conn, stream); err != nil {
			return fmt.Errorf("stream %s: %w", info.Config.Name, err)
		}
		if o.places[info.Config.Name] = list; info.Config.Name != changes {
			o.streams = slices.Insert(o.streams, 0, stream)
			continue
		}
		last, err := lastPosition(ctx, stream)
		if err != nil {
			return fmt.Errorf("stream %s: %w", info.Config.Name, err)
		}
		o.streams, o.end = append(o.streams, stream), last.Zxid
	}
	return nil
}

func (o *ownStreams) has(stream string) bool { return o.places[stream].Mark != "" }

// close stops the server of the streams. It accepts nil.
func (o *ownStreams) close() {
	if o != nil {
		o.stop()
	}
}

// moveTo restores the streams that the NATS cluster lacks, together with the consumers of the owners. To the other streams
// it adds this member's consumers, unless they have them.
func (o *ownStreams) moveTo(ctx context.Context, to jetstream.JetStream, owners attendance) error {
	if err := o.moveAccounts(ctx); err != nil {
		return err
	}
	for _, source := range o.streams {
		if err := o.move(ctx, source, to, owners); err != nil {
			return fmt.Errorf("stream %s is not in the NATS cluster yet: %w", source.CachedInfo().Config.Name, err)
		}
	}
	return nil
}

func (o *ownStreams) move(ctx context.Context, source jetstream.Stream, to jetstream.JetStream, owners attendance) error {
	own := source.CachedInfo()
	name := own.Config.Name
	target, err := lookUp(ctx, to, name, true)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return o.restore(ctx, source, to.Conn(), owners)
	} else if err != nil {
		return err
	}
	info := target.CachedInfo()
	empty := info.State.LastSeq == 0 && own.State.LastSeq > 0 // an interrupted restore, if the stream lacks metadataMerged
	switch merged := strings.Fields(info.Config.Metadata[metadataMerged]); {
	case !restore.Complete(info), len(merged) == 0 && info.Config.Metadata[metadataOrigin] == o.cluster.self && empty:
		return errors.Join(errors.New("its restore was interrupted, and begins again"), to.DeleteStream(ctx, name))
	case slices.Contains(merged, o.places[name].Mark):
		return nil
	}
	return addConsumers(ctx, to, target, o.places[name].Places, o.debts, o.cluster.log)
}

// restore creates a stream in the NATS cluster from a snapshot of the source.
func (o *ownStreams) restore(ctx context.Context, source jetstream.Stream, to *nats.Conn, owners attendance) error {
	config := source.CachedInfo().Config
	marks, places := []string{o.places[config.Name].Mark}, []place(nil)
	for _, owner := range owners {
		if owner.ID == o.cluster.self {
			continue
		}
		list, err := askPlaces(ctx, to, owner.ID, config.Name)
		if err != nil { // the next roll call shows whether the owner is gone
			return waiting{fmt.Errorf("%s has not told its consumers: %w", owner.ID, err)}
		}
		if list.Mark != "" {
			marks, places = append(marks, list.Mark), append(places, list.Places...)
		}
	}
	added, err := locate(ctx, source, places)
	if err != nil {
		return err
	}
	config.Metadata = maps.Collect(maps.All(config.Metadata))
	config.Metadata[metadataOrigin], config.Metadata[metadataMerged] = o.cluster.self, strings.Join(marks, " ")
	err = o.cluster.ChooseReplicas(ctx, func(replicas int) error {
		config.Replicas = replicas
		return withSnapshot(ctx, o.conn, config.Name, added, func(archive io.Reader) error { return restore.Send(ctx, to, config, archive) })
	})
	if err == nil {
		state := source.CachedInfo().State
		o.cluster.log.Info("a stream of the embedded server was moved into the cluster", "stream", config.Name,
			"messages", state.Msgs, "consumers", state.Consumers, "consumers_of_others", len(added))
	}
	return err
}

// askPlaces returns the consumers of another member's standalone stream.
func askPlaces(ctx context.Context, conn *nats.Conn, member, stream string) (list placeList, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	answer, err := conn.RequestWithContext(ctx, placesSubject+member, []byte(stream))
	if err != nil {
		return list, err
	}
	err = json.Unmarshal(answer.Data, &list)
	return list, err
}
