//go:build slow

package nats_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

func TestReaderResumesWithAGapAfterEachRestore(t *testing.T) {
	for login, root := range map[string]string{"": "open", "ann": "red"} {
		for _, rest := range []bool{false, true} {
			natstest.Run(t, func(t *testing.T) {
				o, node := openTeams(t, nil), root+".a"
				o.setStream("ann")
				o.write("/"+root+"/a", "saved")
				last := takes(t, declare(t, o.connect(login), "old", "grove.*."+node), "created."+node+"=saved")
				saved := []disk.Backup{o.backUp(), o.backUp()}
				for _, backup := range saved {
					o.adapter.stop()
					sleep.For(t.Context(), time.Second)
					o = restoreTeams(t, backup)
					o.serve(map[string]any{"rest": rest})
					takes(t, resumeAfter(t, o.connect(login), last, "grove.gap", "grove.*."+node), "gap=")
					takes(t, declare(t, o.connect(login), "end", "grove.snapshot"), "snapshot=")
					filtered := resumeAfter(t, o.connect(login), last, "grove.*."+root+".b")
					takes(t, filtered, "gap."+root+".b=")
					o.write("/"+root+"/b", "new")
					last = takes(t, filtered, "created."+root+".b=new")
				}
			})
		}
	}
}

func TestReaderWithANumberOfAnotherStreamGetsOneGapAndGoesOn(t *testing.T) {
	for name, c := range map[string]struct {
		login string
		own   bool
		start uint64
		want  string
	}{
		"back to the shared stream": {"ann", false, ofNewerStream, "gap.open"},
		"just beyond the end":       {"", false, 50, "gap.open"},
		"to an older own stream":    {"ann", true, ofNewerStream, "gap.open"},
		"to a newer stream":         {"ann", true, 50, "created.open gap.open"},
	} {
		for _, way := range []string{"Consume", "Messages", "Next", "durable"} {
			t.Run(name+"/"+way, func(t *testing.T) {
				natstest.Run(t, func(t *testing.T) {
					o := openTeams(t, nil)
					o.write("/open", "1")
					if c.own {
						o.setStream("ann", "/open")
					}
					gets := readFrom(t, o.connect(c.login), way, c.start)
					gets(c.want)
					o.write("/open", "2")
					gets("changed.open")
				})
			})
		}
	}
}

func TestConsumeEndsWhenItsConsumerHasGoneWithTheStream(t *testing.T) {
	for _, event := range []string{"set", "remove", "restore"} {
		natstest.Subtest(t, event, func(t *testing.T) {
			o := openTeams(t, nil)
			switch event {
			case "set":
				o.setStream("ann", "/open")
			case "remove":
				stream, conn := o.setStream("ann", "/open"), o.connect("ann")
				infoOfStream(t, conn)
				o.do(access.Request{Do: access.RemoveStream, Name: fmt.Sprint(stream.ID)})
				await(t, "the client must reconnect", conn.IsClosed)
			case "restore":
				saved := o.backUp()
				o.adapter.stop()
				o = restoreTeams(t, saved)
				o.serve(map[string]any{"rest": true})
			}
			conn := o.connect("ann")
			gone, kept := declare(t, conn, "gone", "grove.created.open"), declare(t, conn, "kept", "grove.created.open")
			deleted := jetStream(t, conn).DeleteConsumer(untilHang(t), "GROVE", "gone") // the client has only its handle, as after a reconnection
			ending, first := gone.Consume(func(jetstream.Msg) {})
			got := make(chan jetstream.Msg, 1)
			staying, second := kept.Consume(func(msg jetstream.Msg) { got <- msg })
			if err := errors.Join(deleted, first, second); err != nil {
				t.Fatal(err)
			}
			defer ending.Stop()
			defer staying.Stop()
			select {
			case <-ending.Closed():
			case <-time.After(2 * time.Minute):
				t.Error("Consume stays silent")
			}
			sleep.For(t.Context(), time.Second)
			o.write("/open", "")
			await(t, "the other consumer goes on", func() bool { return len(got) == 1 })
		})
	}
}
