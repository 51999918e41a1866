package nodes

import (
	"errors"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestALostLargeWriteNamesTheLimit(t *testing.T) {
	for _, test := range []struct {
		size  int
		code  sdk.Code
		names bool
	}{
		{3 << 20, sdk.CodeConnectionLoss, true},
		{3 << 20, sdk.CodeNoNode, false},
		{100, sdk.CodeConnectionLoss, false},
	} {
		err := (&nodeData{data: make([]byte, test.size)}).explain(test.code)
		if !errors.Is(err, test.code) || strings.Contains(err.Error(), "zookeeper.max_frame") != test.names {
			t.Errorf("%d bytes: %v", test.size, err)
		}
	}
}
