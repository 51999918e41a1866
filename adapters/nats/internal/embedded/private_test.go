package embedded

import (
	"sync"
	"testing"
)

func TestMissingPrivateFieldIsAnErrorAndHoldsNoLock(t *testing.T) {
	owner := &struct{ mu sync.RWMutex }{}
	if err := withPrivateFields(func() { pointersIn(owner, "mu", "renamed") }); err == nil {
		t.Error("a missing field is no error")
	}
	if !owner.mu.TryLock() {
		t.Error("the lock is still held")
	}
}
