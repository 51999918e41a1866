package validator

import (
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/system/usercache"
)

func TestMain(m *testing.M) {
	usercache.Disable()
	m.Run()
}
