//go:build slow

package nats

import (
	"errors"
	"slices"
	"testing"
)

// The disk of a member gets full. It stops its embedded server, the others keep publishing, and it has its copy of the
// stream again when it has room.
func TestPausedMemberLeavesTheStreamToTheOthers(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.run(i, true)
	}
	sick := c.url(0)
	c.write("a", 10)
	_, consumer := durable(t, c.url(2), "mine")
	same(t, "before", take(t, consumer, 5), written("a", 0, 5))

	c.disks[0].full.Store(true)
	until(t, "adapter stopped", func() bool { _, err := c.adapters[0].Ready(); return errors.Is(err, errPaused) })
	c.write("b", 10)
	same(t, "meanwhile", take(t, consumer, 15), slices.Concat(written("a", 5, 10), written("b", 0, 10)))

	c.disks[0].full.Store(false)
	if again := c.url(0); again != sick {
		t.Errorf("it listens at %s, and did at %s", again, sick)
	}
	_, consumer = durable(t, sick, "late")
	same(t, "afterwards", take(t, consumer, 20), slices.Concat(written("a", 0, 10), written("b", 0, 10)))
}
