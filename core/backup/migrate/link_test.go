package migrate

import (
	"errors"
	"testing"
)

// A cluster without room misses what the ensemble writes meanwhile, whichever resource it lacks.
func TestShortageMeansMissingWrites(t *testing.T) {
	c := copier{Config: &Config{Shortage: func() error { return errors.New("little memory") }}, link: new(link), size: 1}
	c.link.disconnected(c.flush(), 0)
	if got := c.link.status(0).Lacks; got != "little memory" {
		t.Errorf("the cluster lacks writes because of %q", got)
	}
}
