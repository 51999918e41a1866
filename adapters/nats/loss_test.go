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

// reportsLosses checks which consumers the list and the metric report after the monitor's next check.
func (o *teams) reportsLosses(conn *client.Conn, when string, want ...string) {
	o.t.Helper()
	time.Sleep(time.Minute)
	var listed []string
	for _, c := range listedConsumers(o.t, conn) {
		if c.MissedAt != 0 {
			listed = append(listed, c.Name)
		}
	}
	counted := 0
	for _, m := range o.adapter.Metrics() {
		if m.Labels["state"] == "missed_changes" {
			counted += int(m.Value)
		}
	}
	if slices.Sort(listed); !slices.Equal(listed, want) || counted != len(want) {
		o.t.Errorf("%s: the list has %q and the metric counts %d, want %q", when, listed, counted, want)
	}
}

// overflow changes /open/a, and then writes more than 256 KiB.
func (o *teams) overflow() {
	o.write("/open/a", "1")
	o.write("/open/a", "2")
	for range 20 {
		o.write("/open/filler", strings.Repeat("x", 16<<10))
	}
}

func TestLossInARestoreIsReported(t *testing.T) {
	for login, root := range map[string]string{"": "open", "ann": "red"} {
		for _, first := range []string{"Grove", "the program"} {
			natstest.Run(t, func(t *testing.T) {
				o, store := openSaving(t, nil), map[string]any{"store_dir": t.TempDir()}
				runProgram := func() {
					declare(t, o.connect(login), "told", "grove.*."+root+".a")
					declare(t, o.connect(login), "deaf", "grove.changed."+root+".a")
				}
				runProgram()
				o.letSave()
				backup := o.backUp()
				o.adapter.stop()
				o = restoreTeams(t, backup)
				if first == "the program" {
					o.serve(store) // this adapter cannot read the saved consumers
					runProgram()
					declare(t, o.connect(login), "new", "grove.changed."+root+".a")
					o.adapter.stop()
				}
				o.serveSaving(store)
				o.reportsLosses(o.connect(login), first+" declares the consumers of /"+root, "deaf")
			})
		}
	}
}

func TestLossByALowerLimitIsReported(t *testing.T) {
	for _, login := range []string{"", "ann"} {
		natstest.Run(t, func(t *testing.T) {
			settings := map[string]any{"store_dir": t.TempDir()}
			o := openTeams(t, settings)
			o.setStream("ann", "/open")
			declare(t, o.connect(login), "deaf", "grove.changed.open.a")
			declare(t, o.connect(login), "idle", "grove.changed.open.rare")
			o.overflow()
			o.reportsLosses(o.connect(login), "with room")
			o.adapter.stop()
			settings["max_bytes"] = 256 << 10
			o.serve(settings)
			o.reportsLosses(o.connect(login), "with a lower limit and the login "+login, "deaf")
		})
	}
}

func (o *teams) publishTo(url string) {
	o.adapter = start(o.t, o.node, []string{"feed", "read"}, map[string]any{"url": url, "max_bytes": 256 << 10})
	await(o.t, "the adapter publishes", o.adapter.publishes)
}

func TestLossOnAnExternalServerIsReported(t *testing.T) {
	for cause, lose := range map[string]func(o *teams, stream jetstream.Stream) *teams{
		"an overflow": func(o *teams, _ jetstream.Stream) *teams { o.overflow(); return o },
		"a restore":   func(o *teams, _ jetstream.Stream) *teams { return restoreTeams(o.t, o.backUp()) },
		"a purge": func(o *teams, stream jetstream.Stream) *teams {
			if err := stream.Purge(untilHang(o.t)); err != nil {
				o.t.Fatal(err)
			}
			return o
		},
	} {
		natstest.Run(t, func(t *testing.T) {
			o, url := openWithoutTeams(t, feed.Limits{}), startServer(t, nil).ClientURL()
			o.publishTo(url)
			conn := connect(t, url)
			declare(t, conn, "deaf", "grove.created.open.a")
			o.write("/open/a", "0")
			o.reportsLosses(conn, "before "+cause)
			o.adapter.stop()
			stream, err := jetStream(t, conn).Stream(untilHang(t), "GROVE")
			if err != nil {
				t.Fatal(err)
			}
			o = lose(o, stream)
			o.publishTo(url)
			o.reportsLosses(conn, "after "+cause, "deaf")
		})
	}
}

func TestLossIsNotedInTheStreamOfAnOperatorWhoAllowsIt(t *testing.T) {
	for key, want := range map[string][]string{"grove.places": {"deaf"}, "team": nil} {
		natstest.Run(t, func(t *testing.T) {
			o, url := openWithoutTeams(t, feed.Limits{}), startServer(t, nil).ClientURL()
			conn := connect(t, url)
			config := jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}, MaxBytes: 256 << 10, Metadata: map[string]string{key: "on"}}
			if _, err := jetStream(t, conn).CreateStream(untilHang(t), config); err != nil {
				t.Fatal(err)
			}
			o.publishTo(url)
			declare(t, conn, "deaf", "grove.changed.open.a")
			o.overflow()
			o.reportsLosses(conn, "with the key "+key, want...)
		})
	}
}

func TestReportOfALossEndsDespiteABacklogAndARestart(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		settings := map[string]any{"store_dir": t.TempDir(), "max_bytes": 256 << 10}
		o := openTeams(t, settings)
		conn := o.connect("")
		busy := declare(t, conn, "busy", "grove.*.open.a")
		declare(t, conn, "away", "grove.*.open.a")
		declare(t, conn, "late", "grove.changed.open.a")
		o.overflow()
		o.reportsLosses(conn, "after the loss", "away", "busy", "late")
		takes(t, busy, "gap.open.a=")
		o.write("/open/a", "unread")
		time.Sleep(5 * time.Minute)
		o.reportsLosses(conn, "at first", "away", "late")
		o.adapter.stop()
		o.serve(settings)
		conn = o.connect("")
		o.reportsLosses(conn, "after a restart", "away", "late")
		declare(t, conn, "late", "grove.changed.open.a", "grove.gap")
		o.reportsLosses(conn, "with a filter for gaps", "away")
	})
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
