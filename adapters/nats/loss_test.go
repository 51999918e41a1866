package nats_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
)

func TestOwnerSeesThatAConsumerHasMissedChanges(t *testing.T) {
	for root, owner := range map[string]string{"open": "(shared)", "red": "ann"} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, map[string]any{"max_bytes": 256 << 10})
			conn := o.connect(map[string]string{"red": o.tokenFor("ann", "/red")}[root])
			overflow := func() {
				o.write("/"+root+"/jobs/1", "")
				for range 20 {
					o.write("/"+root+"/filler", strings.Repeat("x", 16<<10))
				}
			}
			check := func(after time.Duration, want ...string) {
				t.Helper()
				time.Sleep(after)
				var listed []string
				for _, c := range listedConsumers(t, conn) {
					if c.State != "" && c.MissedAt != 0 {
						listed = append(listed, c.Name)
					}
				}
				slices.Sort(listed)
				counted := 0
				for _, m := range o.adapter.Metrics() {
					if m.Labels["state"] == "missed_changes" && m.Labels["account"] == owner {
						counted += int(m.Value)
					}
				}
				if !slices.Equal(listed, want) || counted != len(want) && after > 30*time.Second {
					t.Fatalf("in /%s the list has %q and the metric counts %d, want %q", root, listed, counted, want)
				}
			}
			jobs := "." + root + ".jobs.>"
			away := declare(t, conn, "away", "grove.*"+jobs)
			declare(t, conn, "deaf", "grove.created"+jobs, "grove.changed"+jobs)
			declare(t, conn, "mended", "grove.created"+jobs)
			declare(t, conn, "idle", "grove.changed."+root+".rare")
			overflow()
			check(2*time.Second, "away", "deaf", "mended") // before the monitor's first check
			check(6*time.Minute, "away", "deaf", "mended")
			states := map[string]string{}
			for _, c := range listedConsumers(t, conn) {
				states[c.Name] = c.State
			}
			if states["away"] != "near_limit" || states["deaf"] != "missed_changes" { // only the first has a backlog
				t.Errorf("in /%s the states are %v", root, states)
			}

			takes(t, away, "gap."+root+".jobs.%gap=")
			if err := jetStream(t, conn).DeleteConsumer(untilHang(t), "GROVE", "mended"); err != nil {
				t.Fatal(err)
			}
			declare(t, conn, "mended", "grove.created"+jobs)
			check(time.Minute, "deaf")

			overflow() // within the same hour, and the program takes its gap at once
			check(2*time.Second, "away", "deaf")
			takes(t, away, "gap."+root+".jobs.%gap=")
			check(3*time.Minute, "away", "deaf")
			o.write("/"+root+"/jobs/1", "") // a new backlog is no loss
			check(3*time.Minute, "deaf")
		})
	}
}

func TestConsumerThatReceivesNoGapHasMissedWhatTheChangeLogHasDropped(t *testing.T) {
	for root, login := range map[string]string{"open": "", "red": "ann"} {
		natstest.Run(t, func(t *testing.T) {
			o, settings := openWithoutTeams(t, feed.Limits{Bytes: 16 << 10}), map[string]any{"store_dir": t.TempDir()}
			o.addTeam("ann", "red")
			o.setStream("ann")
			o.serve(settings)
			conn := o.connect(login)
			told := declare(t, conn, "told", "grove.*."+root+".a")
			declare(t, conn, "deaf", "grove.changed."+root+".a")
			o.write("/"+root+"/a", "1")
			takes(t, told, "created."+root+".a=1")
			o.adapter.stop()
			o.write("/"+root+"/a", "2")
			for range 20 {
				o.write("/filler", strings.Repeat("x", 4<<10))
			}
			o.serve(settings)
			conn = o.connect(login)
			time.Sleep(10 * time.Second)
			states := map[string]string{}
			for _, c := range listedConsumers(t, conn) {
				states[c.Name] = c.State
			}
			if !maps.Equal(states, map[string]string{"deaf": "missed_changes", "told": ""}) {
				t.Errorf("in /%s the states are %v", root, states)
			}
		})
	}
}

func TestForwardedMessageNeedsItsExpectationsRemoved(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		reader := declare(t, o.connect(o.tokenFor("ann", "/red")), "forwarder", "grove.*.red.b.>")
		other := jetStream(t, connect(t, startServer(t, nil).ClientURL()))
		if _, err := other.CreateStream(untilHang(t), jetstream.StreamConfig{Name: "COPY", Subjects: []string{"copy"}}); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			o.write("/red/a", "")
			o.write(fmt.Sprint("/red/b/", i), "")
			msg := &client.Msg{Subject: "copy", Header: takes(t, reader, fmt.Sprintf("created.red.b.%d=", i)).Headers()}
			if _, err := other.PublishMsg(untilHang(t), msg); err == nil || !strings.Contains(err.Error(), "wrong last") {
				t.Fatalf("with the headers %v: %v", msg.Header, err)
			}
			maps.DeleteFunc(msg.Header, func(name string, _ []string) bool { return strings.HasPrefix(name, "Nats-Expected-") })
			for _, repeated := range []bool{false, true} {
				if ack, err := other.PublishMsg(untilHang(t), msg); err != nil || ack.Duplicate != repeated {
					t.Fatalf("with the headers %v: %+v, %v", msg.Header, ack, err)
				}
			}
		}
	})
}
