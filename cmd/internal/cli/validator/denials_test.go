package validator

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestNewerDenials(t *testing.T) {
	list := func(times string) (list []sdk.Denial) {
		for _, c := range times {
			list = append(list, sdk.Denial{Time: int64(c - '0'), Path: "/a"})
		}
		return list
	}
	tests := []struct{ seen, now, want string }{
		{"", "", ""}, {"", "12", "12"}, {"12", "12", ""}, {"12", "1234", "34"},
		{"123", "234", "4"}, {"123", "345", "45"}, {"123", "456", "456"}, // the server remembers three
		{"111", "111", ""}, {"112", "121", "1"}, {"12", "", ""},
		{"1234", "1456", "56"}, {"123", "156", "56"}, // it keeps the first, which is of another team
	}
	for _, test := range tests {
		var got strings.Builder
		for _, d := range newDenials(list(test.seen), list(test.now)) {
			fmt.Fprint(&got, d.Time)
		}
		if got.String() != test.want {
			t.Errorf("after %q, of %q: %q is new, want %q", test.seen, test.now, got.String(), test.want)
		}
	}
}

// TestFollowDenials polls a server that has one more denial each time, and interrupts the command after three answers.
func TestFollowDenials(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(networktest.Context(t))
		var all []sdk.Denial
		address := networktest.ServeHTTP(t, func(w http.ResponseWriter, r *http.Request) {
			if len(all) == 3 {
				cancel()
			}
			all = append(all, sdk.Denial{Validator: "v", Op: "create", Path: fmt.Sprintf("/%d", len(all)), Reason: "no"})
			if err := json.NewEncoder(w).Encode(sdk.ClusterDenials{Denials: all}); err != nil || r.URL.Path != "/validators/denials/cluster" {
				t.Errorf("%s: %v", r.URL.Path, err)
			}
		})
		var out bytes.Buffer
		env := cli.NewEnv(nil, &out, io.Discard)
		env.Admin.Address, env.Conn.Timeout = address, time.Minute
		if err := followDenials(ctx, env); err != nil {
			t.Error(err)
		}
		for i := range 3 {
			if line := fmt.Sprintf(" v create /%d  no\n", i); strings.Count(out.String(), line) != 1 {
				t.Errorf("%q is not there once in\n%s", line, out.String())
			}
		}
	})
}
