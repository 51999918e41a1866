package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// replies has the text with which each port of a simulated machine answers.
type replies map[string]string

// serve answers until the test ends. Only NATS speaks first.
func (r replies) serve(ctx context.Context, t *testing.T) {
	for port, text := range r {
		listener, err := network.Listen(ctx, "127.0.0.1:"+port)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { listener.Close() })
		go func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				if !strings.HasPrefix(text, "INFO") {
					_, _ = conn.Read(make([]byte, 4096)) // the client reports a failure
				}
				_, _ = io.WriteString(conn, text) // likewise
				conn.Close()
			}
		}()
	}
}

func memberReply(node, instance, directory string) string {
	return fmt.Sprintf(`{"node":%q,"instance":%q,"listen":"[::]:2181","admin":"10.0.0.1:9180","members":[{"id":"n1"},{"id":"n2"}],"directory":%s}`,
		node, instance, directory)
}

func TestNATSBehindAForwardedPort(t *testing.T) {
	at := func(url string) string { return `{"urls":{"nats":"` + url + `"}}` }
	info := func(name string, port int) string {
		return fmt.Sprintf("INFO {\"server_name\":%q,\"port\":%d}\r\n", name, port)
	}
	usual, embedded := at("nats://[::]:4222"), info("grove", 4222)
	profile := tempFile(t, "server: 127.0.0.1:3181\nnats-url: nats://127.0.0.1:14222\n")
	for name, c := range map[string]struct {
		directory string
		ports     replies
		want      string // the port, or "" for an error
	}{
		"same port":              {at("nats://[::]:5222"), replies{"5222": info("grove", 5222), "4222": embedded}, "5222"},
		"advertised port":        {`{"urls":{"nats":"nats://[::]:4222"},"advertised_nats":"lb:443"}`, replies{"4222": info("grove", 443)}, "4222"},
		"default port":           {at("nats://127.0.0.1:5222"), replies{"4222": info("grove", 5222)}, "4222"},
		"port of the profile":    {usual, replies{"14222": embedded}, "14222"},
		"inner address":          {at("nats://10.0.0.1:5222"), replies{"4222": info("grove", 5222)}, "4222"},
		"another member":         {usual, replies{"4222": info("n2", 4222), "2181": memberReply("n2", "b", usual)}, "4222"},
		"release 0.4.0":          {"null", replies{"4222": embedded}, "4222"},
		"external NATS":          {`{"external_nats":true}`, replies{"4222": info("own", 4222)}, "4222"},
		"not forwarded":          {usual, replies{}, ""},
		"NATS is off":            {"{}", replies{"4222": embedded}, ""},
		"a stranger's NATS":      {usual, replies{"4222": info("own", 4222)}, ""},
		"it listens elsewhere":   {at("nats://[::]:5222"), replies{"4222": embedded}, ""},
		"it lacks TLS":           {at("tls://[::]:4222"), replies{"4222": embedded}, ""},
		"another cluster":        {usual, replies{"4222": embedded, "2181": memberReply("n1", "b", usual)}, ""},
		"cluster of the profile": {usual, replies{"14222": embedded, "3181": memberReply("n1", "b", usual)}, ""},
	} {
		simtest.Run(t, func(t *testing.T) {
			ctx := networktest.Context(t)
			c.ports["12181"] = memberReply("n1", "a", c.directory)
			c.ports.serve(ctx, t)
			got, err := loadEnv(t, "--profile", profile, "--server", "127.0.0.1:12181").Conn.Endpoint(ctx, PortNATS)
			if (err != nil) != (c.want == "") || err == nil && (got.URLs[0] != "nats://127.0.0.1:"+c.want || !got.Assumed) {
				t.Errorf("%s: got %v, %v", name, got.URLs, err)
			}
		})
	}
}

func TestAdminPortOfAProfileBehindAForwardedPort(t *testing.T) {
	profile := tempFile(t, "server: 127.0.0.1:3181\nadmin: 127.0.0.1:19180\n")
	for instance, want := range map[string]string{"a": "127.0.0.1:19180", "b": ""} {
		simtest.Run(t, func(t *testing.T) {
			ctx := networktest.Context(t)
			replies{"12181": memberReply("n1", "a", "{}"), "19180": "HTTP/1.0 200 OK\r\n\r\n" + `{"instance":"` + instance + `"}`}.serve(ctx, t)
			got, err := loadEnv(t, "--profile", profile, "--server", "127.0.0.1:12181").Admin.Locate(ctx)
			if got != want {
				t.Errorf("with the process %s there: got %q, %v", instance, got, err)
			}
		})
	}
}
