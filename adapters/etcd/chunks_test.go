package etcd_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// chunks is the response to a request of HTTP/1.
type chunks struct {
	t    *testing.T
	path string
	body *bufio.Reader
}

func postForChunks(t *testing.T, conn net.Conn, path, request string) chunks {
	t.Cleanup(func() { _ = conn.Close() })
	must(fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: grove\r\nContent-Length: %d\r\n\r\n%s", path, len(request), request))
	c := chunks{t, path, bufio.NewReader(conn)}
	for must(c.body.ReadString('\n')) != "\r\n" {
	}
	return c
}

// next returns the next chunk, which must be one message, or "" after the last.
func (c chunks) next() string {
	c.t.Helper()
	size := must(strconv.ParseInt(strings.TrimSpace(must(c.body.ReadString('\n'))), 16, 32))
	chunk := make([]byte, size+int64(len("\r\n")))
	must(io.ReadFull(c.body, chunk))
	if chunk = chunk[:size]; size > 0 && (!json.Valid(chunk) || chunk[size-1] != '\n') {
		c.t.Fatalf("%s: a chunk of %d bytes is no line of JSON: %.60s", c.path, size, chunk)
	}
	return string(chunk)
}

// count returns the number of the remaining chunks.
func (c chunks) count() (n int) {
	for c.next() != "" {
		n++
	}
	return n
}

func inBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// OpenStack's etcd3gw decodes each chunk by itself, and stops at the first that is no JSON.
func TestEachMessageOfAJSONStreamIsOneChunk(t *testing.T) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) {
		simtest.Run(t, func(t *testing.T) {
			f := serve(t, openNode(t), nil)
			readAllStreams(t, f, func() net.Conn { return simtest.Dial(t, strings.TrimPrefix(f.url, "http://")) })
		})
	})
	t.Run("TLS", func(t *testing.T) {
		simtest.Run(t, func(t *testing.T) {
			f, dial := serveTLS(t)
			f.connectByTLS(nil)
			readAllStreams(t, f, func() net.Conn { return dial("http/1.1") })
		})
	})
}

func readAllStreams(t *testing.T, f *frontend, dial func() net.Conn) {
	post := func(path, format string, values ...any) chunks {
		return postForChunks(t, dial(), path, fmt.Sprintf(format, values...))
	}
	prefix := fmt.Sprintf(`"key": %q, "range_end": %q`, inBase64("/e/"), inBase64("/e0"))
	watch := post("/v3/watch", `{"create_request": {%s, "prev_kv": true}}`, prefix)
	watch.next()
	f.put("/e/leader", "", 0)
	watch.next()
	observer := post("/v3/election/observe", `{"name": %q}`, inBase64("/e"))
	observer.next()
	for _, size := range []int{100, 1400, 5000, 100 << 10, 300 << 10} {
		value := strings.Repeat("x", size)
		f.put("/e/leader", value, 0)
		expect(t, fmt.Sprint("the event has the value of ", size), strings.Contains(watch.next(), inBase64(value)), true)
		expect(t, fmt.Sprint("the leader has the value of ", size), strings.Contains(observer.next(), inBase64(value)), true)
	}

	renewal := fmt.Sprintf(`{"ID": %d}`, f.grant())
	expect(t, "the renewals", post("/v3/lease/keepalive", "%s", strings.Repeat(renewal, 30)).count(), 30)
	expect(t, "a snapshot has parts", post("/v3/maintenance/snapshot", "{}").count() > 1, true)

	f.put("/e/other", "", 0)
	watch.next()
	must(f.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: allKeys, RangeEnd: allKeys}))
	expect(t, "the events of one revision", strings.Count(watch.next(), `"DELETE"`), 2)
	f.stop()
	expect(t, "the last chunk is an error", strings.HasPrefix(watch.next(), `{"error":`), true)
}
