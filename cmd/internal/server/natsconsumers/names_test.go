package natsconsumers

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"testing"
)

func TestNamesLeaveOutTheSharedStream(t *testing.T) {
	for _, note := range []string{"", "some consumers cannot be read now"} {
		client := New(func(context.Context) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				defer far.Close()
				_ = json.NewDecoder(far).Decode(new(viewer))
				fmt.Fprintf(far, `{"note":%q,"consumers":[{"name":"shared","durable":true},{"stream":7,"account":"ann","name":"a"},
					{"stream":7,"account":"ann","name":"labels","durable":true}]}`, note)
			}()
			return near, nil
		})
		names, complete := client.Names(t.Context(), []int64{7})
		if !slices.Equal(names, []string{`"labels" of ann (stream 7)`, `"a" of ann (stream 7)`}) || complete != (note == "") {
			t.Errorf("with the note %q: %q, complete: %v", note, names, complete)
		}
	}
}
