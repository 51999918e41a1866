package embedded

import (
	"context"
	"log/slog"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

const (
	// minStreamLimit is the smallest size limit that the free space can impose. It holds a few of the largest messages.
	minStreamLimit = 32 << 20

	// noStoreLimit replaces the server's limit for all streams together. The default is three quarters of the free space,
	// and the server refuses to create a stream with a higher limit. [Disk.FitStream] limits the stream instead.
	noStoreLimit = 1 << 60
)

// Disk says how much disk space the stream of a server may use.
type Disk struct {
	Dir      string // the folder of the server
	MaxBytes int64  // the size limit of the stream on a large disk
	MinFree  int64  // the bytes that the stream leaves free
}

// streamLimit returns the size limit for a stream that holds used bytes, on a disk with free bytes. A full stream takes at
// most half of the space above MinFree, so that the tree still accepts writes. A stream that already holds more keeps its
// messages, unless MaxBytes is smaller.
func (d Disk) streamLimit(free, used int64) int64 {
	const step = 1 << 20 // small changes of the free space leave the limit as it is
	half := (free + used - d.MinFree) / 2 / step * step
	return min(d.MaxBytes, max(half, used, minStreamLimit))
}

// NewStreamLimit returns the size limit for an empty stream.
func (d Disk) NewStreamLimit() int64 {
	free, err := freeBytes(d.Dir)
	if err != nil {
		return d.MaxBytes // FitStream warns of it
	}
	return d.streamLimit(free, 0)
}

// ShareOf returns the size limit for one of several streams of accounts, which holds used bytes. Together they take at
// most a quarter of the space above MinFree, unless that leaves one less than it holds, or less than two of the largest
// messages. Present is its limit now, or 0 for a new stream.
func (d Disk) ShareOf(streams int, used, present int64) int64 {
	free, err := freeBytes(d.Dir)
	if err != nil {
		return d.MaxBytes
	}
	return d.share((free-d.MinFree)/4/int64(streams), used, present)
}

// share halves MaxBytes until it fits into room. It raises the present limit only to one that fits twice, so that small
// changes of the free space, or another member's disk, do not move it up and down.
func (d Disk) share(room, used, present int64) int64 {
	fit := func(room int64) int64 {
		limit := d.MaxBytes
		for limit > room && limit/2 >= max(used, 2*MaxPayload) {
			limit /= 2
		}
		return limit
	}
	if present > 0 && fit(room) > present {
		return max(present, fit(room/2))
	}
	return fit(room)
}

// hasSpace reports whether the disk has space for more messages.
func (d Disk) hasSpace() bool {
	free, err := freeBytes(d.Dir)
	return err == nil && free >= minStreamLimit
}

// FitStream adjusts the size limit of a stream to the free space, and returns the updated stream. If that fails, as it does
// while the disk is full, the stream keeps its limit. The same update applies change, which sees the new limit.
func (d Disk) FitStream(ctx context.Context, js jetstream.JetStream, stream jetstream.Stream, log *slog.Logger, change jsapi.Change) jetstream.Stream {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	info := stream.CachedInfo()
	log = log.With("stream", info.Config.Name)
	free, err := freeBytes(d.Dir)
	if err != nil {
		log.Warn("the free space of store_dir is unknown, and the stream keeps its size limit", "error", err)
		return stream
	}
	limit := d.streamLimit(free, int64(info.State.Bytes))
	if limit == info.Config.MaxBytes {
		return stream
	}
	updated, err := jsapi.ChangeStream(ctx, js.Conn(), info.Config.Name, func(info *jetstream.StreamInfo) error {
		info.Config.MaxBytes = limit
		return change(info)
	})
	if err != nil {
		log.Warn("the stream keeps its size limit", "bytes", info.Config.MaxBytes, "error", err)
		return stream
	}
	log.Info("the size limit of the stream fits the disk and the settings", "bytes", limit)
	return updated
}
