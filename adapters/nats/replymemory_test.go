package nats_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// Other replies take all memory for 7 s. Ann's large reply is refused after 5 s, and her next one waits for the rest.
func TestLargeRepliesWaitForMemory(t *testing.T) {
	defer func() { testhook.Replies = nil }()
	natstest.Run(t, func(t *testing.T) {
		memory := budget.New(4 << 20)
		testhook.Replies = memory
		o, large := openTeams(t, map[string]any{"requests": true}), strings.Repeat("x", 150<<10)
		o.write("/red/a", large)
		o.write("/blue/a", large[:50<<10])
		ann, ben := o.connect("ann"), o.connect("ben")
		for subject, body := range map[string]string{
			"grove-service.follow": `{"after":0}`, "grove-service.get": `{"path":"/red/a"}`, snapshotSubject: `{"path":"/red"}`,
		} {
			others := memory.Open("", nil)
			err := others.Hold().Reserve(t.Context(), sdk.ForWork, 5<<20)
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(7*time.Second, others.Close)
			reply, code := ask(t, ben, subject, strings.ReplaceAll(body, "red", "blue"))
			if code != "" {
				t.Errorf("%s: ben needs little, and gets %v", subject, reply)
			}
			first := "a reply to the user ann needs"
			if subject == snapshotSubject { // its first page ends before the large node
				first = "next:" + snapshotSubject
			}
			for _, want := range []string{first, large} {
				reply, _ := ask(t, ann, subject, body)
				if text := fmt.Sprint(reply); !strings.Contains(text, want) {
					t.Errorf("%s: %.200q lacks %.40q", subject, text, want)
				}
			}
			synctest.Wait()
			if held := memory.Used(sdk.ForWork); held != 0 {
				t.Fatalf("%s: %d bytes are still reserved", subject, held)
			}
		}
	})
}
