package teams

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/grove-coordination/grove/sdk"
)

// httpConn uses the HTTP API.
type httpConn struct {
	login
	client *http.Client
}

func newHTTPConn(l login) *httpConn {
	return &httpConn{l, &http.Client{Transport: &http.Transport{TLSClientConfig: l.withoutCertificate()}}}
}

func openHTTP(_ context.Context, l login) (conn, error) { return newHTTPConn(l), nil }

// send returns the body of a successful answer, which the caller closes.
func (c *httpConn) send(ctx context.Context, method, route string, body []byte) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, "https://"+c.server.HTTP+"/v1"+route, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.SetBasicAuth(c.user, c.secret)
	answer, err := c.client.Do(request)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode < http.StatusBadRequest {
		return answer.Body, nil
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body) // the status is an error without it
	if answer.StatusCode == http.StatusNotFound {
		return nil, sdk.CodeNoNode
	}
	return nil, fmt.Errorf("%s: %s", answer.Status, bytes.TrimSpace(text))
}

func (c *httpConn) call(ctx context.Context, method, route string, body []byte) ([]byte, error) {
	answer, err := c.send(ctx, method, route, body)
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	return io.ReadAll(answer)
}

func (c *httpConn) put(ctx context.Context, path string, data []byte) error {
	_, err := c.call(ctx, http.MethodPut, "/data?create=true&path="+path, data)
	return err
}

func (c *httpConn) get(ctx context.Context, path string) ([]byte, error) {
	data, err := c.call(ctx, http.MethodGet, "/data?sync=true&path="+path, nil)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	return data, err
}

func (c *httpConn) watch(ctx context.Context, path string, seen func([]byte)) error {
	events, err := c.send(ctx, http.MethodGet, "/watch?data=true&pattern="+inEverySpace(path), nil)
	if err != nil {
		return err
	}
	defer events.Close()
	lines := bufio.NewScanner(events)
	for lines.Scan() {
		if lines.Text() == "event: ready" {
			seen(nil)
		}
		var event struct{ Changes []struct{ Data string } }
		_ = json.Unmarshal(bytes.TrimPrefix(lines.Bytes(), []byte("data: ")), &event) // other lines have no changes
		for _, change := range event.Changes {
			seen([]byte(change.Data))
		}
	}
	return errors.Join(errWatchEnded, lines.Err())
}

func (c *httpConn) close() { c.client.CloseIdleConnections() }
