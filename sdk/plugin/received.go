package plugin

import "context"

// received gives out what has come, frame by frame, and gives the core its window back for those that are used up.
type received[T any] struct {
	remote *remote
	call   *call
	open   func(delivery) []T
	rest   []T
	cost   int // of the frame that rest is of
	debt   debt
}

func (r *received[T]) next(ctx context.Context, dst []T) (int, error) {
	for len(r.rest) == 0 {
		d, err := r.call.in.take(ctx)
		if err != nil {
			return 0, err
		}
		r.rest, r.cost = r.open(d), d.cost
	}
	n := copy(dst, r.rest)
	r.rest = r.rest[n:]
	if len(r.rest) > 0 {
		return n, nil
	}
	if credit := r.debt.add(r.call.id, r.cost); credit != nil {
		_ = r.remote.link.tell(r.remote.life, credit) // a stream that is lost is told by the next take
	}
	return n, nil
}
