package session

import "context"

// lag tracks for which writes of a session this member has caught up with the leader. A single catch-up serves all writes
// that have arrived before it, so pipelined refusals share their round trips. Served.mu guards the fields.
type lag struct {
	arrived  uint64 // the number of writes that the session has submitted
	covered  uint64 // the value of arrived when the last successful catch-up began
	judging  uint64 // the number of the write that the rejudger judges
	required bool   // a verdict waits for a catch-up
}

// Lags implements footprint.Pending. The connection must not wait for the leader, so the rejudger catches up.
func (s beforeNew) Lags() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lag.required = true
	return true
}

// Lags implements footprint.Pending.
func (s beforeReady) Lags() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	lags := s.lag.judging > s.lag.covered
	s.lag.required = s.lag.required || lags
	return lags
}

// catchUp brings the member up to date, if a verdict waits for that.
func (s *Served) catchUp(ctx context.Context) error {
	s.mu.Lock()
	required, arrived := s.lag.required, s.lag.arrived
	s.lag.required = false
	s.mu.Unlock()
	if !required {
		return nil
	}
	err := s.gate.AwaitAcknowledged(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lag.covered = arrived
	return nil
}
