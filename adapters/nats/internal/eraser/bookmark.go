package eraser

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

const (
	// metadataErased is the key in the stream's metadata for the zxid up to which the closings have left no data.
	metadataErased = "grove.erased"

	bookmarkClosings = 1000             // the bookmark moves after so many, because all members write each update
	bookmarkDelay    = 30 * time.Second // by then the purges are on the disks, and a power cut cannot undo them
)

// bookmark saves the eraser's progress in the stream's metadata, so that the next eraser does not repeat all its work.
type bookmark struct {
	closings int       // erased since zxid was last set
	zxid     int64     // to be saved; 0 for none
	reached  time.Time // when it was set
}

// Erased returns the configuration for a stream in which the closings up to a zxid have left no data.
func Erased(config jetstream.StreamConfig, zxid int64) jetstream.StreamConfig {
	metadata := map[string]string{}
	maps.Copy(metadata, config.Metadata)
	metadata[metadataErased], config.Metadata = strconv.FormatInt(zxid, 10), metadata
	return config
}

// open returns the saved zxid. If the stream ends before it, at published, the publisher will store erased data again, so
// open moves the bookmark back.
func (b *bookmark) open(ctx context.Context, js jetstream.JetStream, s stream, published int64) (int64, error) {
	*b = bookmark{}
	config := s.CachedInfo().Config
	saved, _ := strconv.ParseInt(config.Metadata[metadataErased], 10, 64) // 0 if there is none
	if saved <= published {
		return saved, nil
	}
	return published, writeBookmark(ctx, js, config.Name, published)
}

// advance counts an erased closing, after which all those up to zxid are erased.
func (b *bookmark) advance(zxid int64) {
	if b.closings++; b.closings >= bookmarkClosings && b.zxid == 0 {
		*b = bookmark{zxid: zxid, reached: time.Now()}
	}
}

// save writes the bookmark if that is due.
func (b *bookmark) save(ctx context.Context, js jetstream.JetStream, name string) error {
	if b.zxid == 0 || time.Since(b.reached) < bookmarkDelay {
		return nil
	}
	zxid := b.zxid
	b.zxid = 0
	return writeBookmark(ctx, js, name, zxid)
}

func writeBookmark(ctx context.Context, js jetstream.JetStream, name string, zxid int64) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	_, err := jsapi.ChangeStream(ctx, js.Conn(), name, func(info *jetstream.StreamInfo) error {
		info.Config = Erased(info.Config, zxid)
		return nil
	})
	if err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	return nil
}
