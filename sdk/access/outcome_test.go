package access

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/internal/outcome"
)

type silentConn struct{}

func (silentConn) Reconfig(context.Context, sdk.Reshape) (string, sdk.Stat, error) {
	return "", sdk.Stat{}, outcome.ErrUnknown
}

func TestAnUnansweredRequestIsNamed(t *testing.T) {
	_, err := Do(t.Context(), silentConn{}, Request{Do: AddRole, Name: "readers"})
	if !errors.Is(err, outcome.ErrUnknown) || !strings.HasPrefix(err.Error(), "add-role readers: ") {
		t.Errorf("got %v", err)
	}
}
