package scheduler

import "time"

// demand is what one party has asked of one member in a period. Members send it in JSON.
type demand struct {
	Weight int64   `json:"weight"`
	Rate   float64 `json:"rate"`             // cost a second that has passed
	Hungry bool    `json:"hungry,omitempty"` // its writes waited for most of the time
}

// notice has the demands at one member, by the name of the space. The party outside the spaces has the name "".
type notice struct {
	Member  string            `json:"member"`
	Demands map[string]demand `json:"demands"`
	delays                    // zero unless a party is hungry

	arrived time.Time
}

// division says how the write path is divided until the next period. The zero value gives each party all of it.
type division struct {
	weights int64 // of the parties that are hungry at any member
	remote  bool  // a party is hungry at another member
	parties map[string]claim
}

// claim sums up the demands of one party.
type claim struct {
	hungry bool // at any member

	// At the other members.
	members, hungryMembers int
	modest                 float64 // cost a second at those where it is not hungry
}

// add adds the demand of a party at this member or at another.
func (d *division) add(party string, asked demand, remote bool) {
	if d.parties == nil {
		d.parties = make(map[string]claim)
	}
	c := d.parties[party]
	if asked.Hungry && !c.hungry {
		c.hungry = true
		d.weights += asked.Weight
	}
	if remote {
		c.members++
		if asked.Hungry {
			c.hungryMembers++
			d.remote = true
		} else {
			c.modest += asked.Rate
		}
	}
	d.parties[party] = c
}

// shareOf returns the fraction of a total rate that a party gets at this member. Only hungry parties take something from the
// others, so a share that is not used is not lost. The members divide the share of one party likewise.
func (d *division) shareOf(party string, weight int64, total float64) float64 {
	c, weights := d.parties[party], d.weights
	if !c.hungry {
		weights += weight
	}
	share := float64(weight) / float64(max(weights, weight))
	return max((share-c.modest/max(total, 1))/float64(1+c.hungryMembers), share/float64(1+c.members))
}
