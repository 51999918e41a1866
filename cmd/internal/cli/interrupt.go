package cli

import "context"

// UntilInterrupt returns the result of work, or the error of ctx as soon as that ends. It is for work that can wait for a
// pipe, which no context ends. The goroutine of such work ends with the process.
func UntilInterrupt[T any](ctx context.Context, work func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := work()
		done <- result{value, err}
	}()
	select {
	case <-ctx.Done():
		return *new(T), ctx.Err()
	case r := <-done:
		return r.value, r.err
	}
}
