package main

import (
	"testing"
	"time"
)

// After the backup, the session may have released the lock to a client that still counts on it.
func TestSessionFromABackupCannotAcquireItsLockAgain(t *testing.T) {
	simulate(t, func(s *site) {
		c := s.shop
		old := c.session(`{"TTL":"30s","LockDelay":"0s"}`)
		c.expect("PUT kv/shop/lock?acquire="+old, yes)
		s.server = s.server.Restore(s.t)
		s.start()
		c.expect("PUT kv/shop/lock?acquire="+old, "500 invalid session")
		c.expect("PUT kv/shop/lock?acquire="+c.session(""), no)
		time.Sleep(90 * time.Second)
		c.expect("PUT kv/shop/lock?acquire="+c.session(""), yes)
	})
}
