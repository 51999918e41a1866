package service

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// session carries the operations of one request. It is an [sdk.Doer] that keeps the last reply, for its zxid.
type session struct {
	callers *sdk.ReopeningCaller
	last    sdk.Message
}

// Do implements sdk.Doer. After an error that is no [sdk.Code] it is unknown whether a write was applied.
func (s *session) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	caller, err := s.callers.Current(ctx)
	if err == nil {
		s.last, err = caller.Call(ctx, op)
	}
	switch {
	case err != nil:
		return sdk.Result{}, err
	case s.last.Code != sdk.OK && s.last.Result.Refusal != nil:
		return s.last.Result, s.last.Result.Refusal
	}
	return s.last.Result, s.last.Code.Err()
}
