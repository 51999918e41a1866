package nats_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestServiceAccountStoresNoPublicWrites(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, nil)
		hash, err := hashed()
		if err != nil {
			t.Fatal(err)
		}
		o.do(access.Request{Do: access.AddAccount, Name: "red.web", Service: true, Password: hash, Roles: []string{"red.owner"}})
		o.write("/open", "public")
		o.write("/red/a", "r")
		keepsValues(t, o.connect("red.web"), "r")
		keepsValues(t, o.connect("ann"), "public", "r")
	})
}

func TestStreamsOfSpacesStoreNoPublicWritesAndGetLaterSpaces(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithSetting(t, "spaces", nil)
		o.do(access.Request{Do: access.AddAccount, Name: "nora"})
		norasToken, _ := o.addToken("nora", nil)
		o.write("/open", "public")
		o.write("/red/a", "r")
		ann := o.connect("ann")
		keepsValues(t, ann, "r")
		keepsValues(t, o.connectByProvider(1, "red"), "r")
		keepsValues(t, o.connect(norasToken), "public") // she has no space

		pat := o.connectByProvider(2, "blue", "red")
		keepsValues(t, pat, "r")
		o.do(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"blue.owner"}})
		<-time.After(20 * time.Second)
		o.write("/blue/a", "b")
		for _, conn := range []*client.Conn{ann, pat} {
			stream, err := jetStream(t, conn).Stream(untilHang(t), "GROVE")
			if err != nil {
				t.Fatal(err)
			}
			has := func(subject string) bool {
				_, err := stream.GetLastMsgForSubject(untilHang(t), subject)
				return err == nil
			}
			await(t, "the stream has the later space", func() bool { return has("grove.created.blue.a") })
			if has("grove.*.open") {
				t.Error("the stream has the public node")
			}
		}
	})
}

func TestMetricsNameStreamsThatStoreWhatNoConsumerAsksFor(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeamsWithStreams(t, nil)
		check := func(want ...string) {
			t.Helper()
			<-time.After(40 * time.Second)
			var got []string
			for _, m := range o.adapter.Metrics() {
				if m.Name == "nats_consumers_unwanted_ratio" && m.Value >= 0.75 {
					got = append(got, m.Labels["account"])
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		declare(t, o.connect("ann"), "worker", "grove.*.red.>", "grove.gap")
		declare(t, o.connect("ben"), "worker", "grove.*.blue.>")
		for i := range 1100 {
			o.write(fmt.Sprint("/open/", i%10), "public")
			if i == 100 {
				check()
			}
		}
		check("ann", "ben")
		declare(t, o.connect("ben"), "public", "grove.*.open.>")
		check("ann")
		o.do(access.Request{Do: access.SetStream, Name: "ann"})
		check()
	})
}
