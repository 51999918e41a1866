package changelog

import (
	"testing"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

func TestMain(m *testing.M) {
	disktest.UseMemory()
	m.Run()
}
