package subscriptions

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

const (
	timeout    = int64(sdk.SubscriptionTimeout / 1e6) // of a claim, in milliseconds
	maxDeposed = 16

	// singlyAfter is the number of deliveries after which the changes of a claim come one at a time. The change that always
	// fails is then the oldest one, which an operator can skip.
	singlyAfter = 3
)

// Claim is a range of changes that were delivered and not acknowledged, or a gap.
type Claim struct {
	From sdk.Position `json:"from"`
	To   sdk.Position `json:"to"`
	Gap  bool         `json:"gap,omitempty"`

	Number   int64  `json:"number,omitempty"`   // that its acknowledgement names; 0 if no process works on it
	Holder   uint64 `json:"holder,omitempty"`   // the process that has it, or that gets it first
	Deadline int64  `json:"deadline,omitempty"` // on the steady clock; any process may take it afterwards

	Deliveries int  `json:"deliveries,omitempty"` // of its first change
	Others     int  `json:"others,omitempty"`     // the deliveries of its other changes
	Singly     bool `json:"singly,omitempty"`     // see singlyAfter
}

// Process identifies a process of a subscription.
type Process struct {
	Holder uint64 `json:"holder"`
	Pool   bool   `json:"pool,omitempty"`
}

// Offer returns the index of the claim that a process may take at a steady time, or len(Claims) if it may take the changes
// from Next on. If it returns -1, the process waits for a record, or until the time retry unless that is 0.
func (s *Subscription) Offer(p Process, now int64) (index int, retry int64) {
	claims := s.Claims
	if !p.Pool {
		claims = claims[:min(len(claims), 1)]
	}
	if own := slices.IndexFunc(claims, func(c Claim) bool { return c.Holder == p.Holder }); own >= 0 {
		return own, 0 // the process has not got the last reply
	}
	for i := range claims {
		if claims[i].Deadline <= now {
			return i, 0
		}
		if retry == 0 || claims[i].Deadline < retry {
			retry = claims[i].Deadline
		}
	}
	if s.Idle || len(claims) > 0 && !p.Pool || len(claims) >= maxClaims {
		return -1, retry
	}
	return len(s.Claims), 0
}

// Take gives a process the changes that its member has read.
type Take struct {
	Edition int64        `json:"edition"`
	From    sdk.Position `json:"from"`            // of the offer
	First   sdk.Position `json:"first,omitzero"`  // of the first change
	To      sdk.Position `json:"to"`              // the member has read up to here
	Gap     bool         `json:"gap,omitempty"`   // the offer is a gap, or its changes up to To are lost
	Empty   bool         `json:"empty,omitempty"` // the range has nothing for the subscriber, so it needs no claim
}

// take carries out a Take if the process still has that offer, and returns its claim up to the end of the Take.
func (t *Table) take(s *Subscription, p Process, take *Take, at Place) (taken Claim, ok bool) {
	i, _ := s.Offer(p, at.Steady)
	if i < 0 || take.Edition != s.Edition || take.To.Before(take.From) || at.Position.Before(take.To) {
		return Claim{}, false
	}
	if i == len(s.Claims) {
		if take.From != s.Next || t.claims >= maxAllClaims && i >= claimsOfEach {
			return Claim{}, false
		}
		s.Claims = append(s.Claims, Claim{From: take.From, To: take.To})
		s.Next = take.To
	}
	if c := &s.Claims[i]; c.From != take.From || c.To.Before(take.To) || c.Gap && !take.Gap {
		return Claim{}, false
	}
	// The process may have got more of its own claim in another reply, and will then acknowledge all of it.
	if c := &s.Claims[i]; c.Number == 0 || c.Holder != p.Holder || take.Gap || take.Empty {
		s.split(i, take.To)
	}
	c := &s.Claims[i]
	if c.Number != 0 && c.Holder != p.Holder {
		s.depose(c.Number)
	}
	if take.Empty {
		s.Claims = slices.Delete(s.Claims, i, i+1)
		return Claim{}, true
	}
	if c.Number == 0 || c.Holder != p.Holder {
		c.Number = t.newID(at)
		c.Deliveries++
		c.Others++
	}
	c.Deliveries = max(c.Deliveries, 1) // after Ack.Undelivered
	c.Others = max(c.Others, 1)
	c.Singly = c.Singly || c.Deliveries >= singlyAfter
	c.Holder = p.Holder
	c.Deadline = at.Steady + timeout
	c.Gap = take.Gap
	if c.Gap {
		s.Covered = at.Position.Zxid - 1
	} else {
		c.From = take.First
		s.Covered = 0
	}
	s.Pool = p.Pool
	s.Delivered = at.Time
	taken = *c
	taken.To = take.To
	return taken, true
}

// split ends a claim at a position. The rest of its range becomes a claim that any process may take.
func (s *Subscription) split(i int, at sdk.Position) {
	c := &s.Claims[i]
	if !at.Before(c.To) {
		return
	}
	rest := Claim{From: at, To: c.To, Deliveries: c.Others, Others: c.Others, Singly: c.Singly}
	c.To = at
	s.Claims = slices.Insert(s.Claims, i+1, rest)
}

// depose notes that a process has lost its claim, and may not know that yet.
func (s *Subscription) depose(number int64) {
	if len(s.Deposed) == maxDeposed {
		s.Forgotten = max(s.Forgotten, s.Deposed[0])
		s.Deposed = slices.Delete(s.Deposed, 0, 1)
	}
	s.Deposed = append(s.Deposed, number)
}

// Ack acknowledges the changes of a claim before a position.
type Ack struct {
	ID     int64        `json:"id"` // of the subscription that has given the claim
	Number int64        `json:"number"`
	Before sdk.Position `json:"before"`

	// Without one of these, the process has handled its whole reply.
	Working     bool `json:"working,omitempty"`     // it keeps the rest
	Unfinished  bool `json:"unfinished,omitempty"`  // it gives the rest back, after it has tried the first change
	Batch       bool `json:"batch,omitempty"`       // with Unfinished: it has tried all of the rest
	Undelivered bool `json:"undelivered,omitempty"` // the reply has not reached it
}

// acknowledge carries out an Ack, and reports whether another process has taken the claim over.
func (s *Subscription) acknowledge(p Process, ack *Ack, at Place) (outdated bool) {
	i := slices.IndexFunc(s.Claims, func(c Claim) bool { return c.Number == ack.Number && c.Holder == p.Holder })
	if i < 0 { // a process that still works can overwrite results later, so its gap waits for its last acknowledgement
		return !ack.Undelivered && (ack.Working || s.noteOutdated(p, ack, at))
	}
	c := &s.Claims[i]
	whole := !ack.Working && !ack.Unfinished && !ack.Undelivered
	if !ack.Undelivered && !c.Gap && c.From.Before(ack.Before) {
		c.From = ack.Before
		c.Deliveries = c.Others
	}
	switch {
	case whole && c.Gap, !c.Gap && !c.From.Before(c.To):
		s.Claims = slices.Delete(s.Claims, i, i+1)
	case ack.Working:
		c.Deadline = at.Steady + timeout
	case ack.Undelivered && c.Deadline != 0: // the claim keeps its number, because a second reply may have arrived
		c.Deadline = 0
		c.Deliveries--
		c.Others--
	case !ack.Undelivered:
		c.Number, c.Holder, c.Deadline = 0, 0, 0
		if !ack.Batch {
			c.Others = max(c.Others-1, 0)
		}
	}
	return false
}

// noteOutdated tells a repeated acknowledgement from that of a claim which another process has taken over. The late
// process may have overwritten newer results, so outside a pool a gap follows.
func (s *Subscription) noteOutdated(p Process, ack *Ack, at Place) (outdated bool) {
	i := slices.Index(s.Deposed, ack.Number)
	if i >= 0 {
		s.Deposed = slices.Delete(s.Deposed, i, i+1)
	} else if ack.ID == s.ID && ack.Number > s.Forgotten {
		return false
	}
	if p.Pool {
		return true
	}
	gap := s.addGap(at)
	if !ack.Unfinished {
		gap.Holder = p.Holder
		gap.Deadline = at.Steady + timeout
	}
	return true
}

// addGap makes a gap follow the present claims, and returns it.
func (s *Subscription) addGap(at Place) *Claim {
	if last := len(s.Claims) - 1; last < 0 || !s.Claims[last].Gap || s.Claims[last].Number != 0 {
		if s.Idle {
			s.Next = at.Position
		}
		s.Claims = append(s.Claims, Claim{From: s.Next, To: s.Next, Gap: true})
	}
	return &s.Claims[len(s.Claims)-1]
}

// dropClaims removes the claims from i up to j. Their processes may still work on them.
func (s *Subscription) dropClaims(i, j int) {
	for _, c := range s.Claims[i:j] {
		if c.Number != 0 && c.Deadline != 0 {
			s.depose(c.Number)
		}
	}
	s.Claims = slices.Delete(s.Claims, i, j)
}
