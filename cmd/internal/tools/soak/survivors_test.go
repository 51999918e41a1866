package soak

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
)

// fakeOwner has the locks whose tokens are above lostUpTo.
type fakeOwner struct {
	token, lostUpTo int64
	renewal         error // the next one
}

func (*fakeOwner) begin(context.Context) error           { return nil }
func (*fakeOwner) unlock(context.Context, granted) error { return nil }

func (o *fakeOwner) renew(context.Context) (err error) {
	err, o.renewal = o.renewal, nil
	return err
}

func (o *fakeOwner) lock(_ context.Context, name string) (granted, error) {
	o.token++
	return granted{Node: name, Token: o.token}, nil
}

func (o *fakeOwner) holds(_ context.Context, lock granted) (bool, error) {
	return lock.Token > o.lostUpTo, nil
}

func TestSurvivorMustLearnOfARestore(t *testing.T) {
	for name, test := range map[string]struct {
		restored fakeOwner
		told     int
		want     error
	}{
		"it keeps its lock":         {restored: fakeOwner{token: 100}},
		"its lease ends":            {restored: fakeOwner{token: 100, lostUpTo: 100, renewal: errNoLease}, told: 1},
		"its lease renews":          {restored: fakeOwner{token: 100, lostUpTo: 100}, want: ErrLockHeldTwice},
		"it renews after a timeout": {restored: fakeOwner{token: 100, lostUpTo: 100, renewal: errSilent}, want: ErrLockHeldTwice},
		"the tokens fall":           {restored: fakeOwner{renewal: errNoLease}, told: 1, want: ErrLockHeldTwice},
	} {
		owner := new(fakeOwner)
		s := survivor{survivors: &survivors{era: new(atomic.Int64)}, owner: owner}
		for step := range 8 {
			if step == 4 {
				s.era.Add(1)
				*owner = test.restored
			}
			s.step(t.Context())
		}
		if err := (&Summary{Survivors: &s.summary}).Err(); !errors.Is(err, test.want) || s.summary.Told != test.told {
			t.Errorf("%s: %v: %+v", name, err, s.summary)
		}
	}
}
