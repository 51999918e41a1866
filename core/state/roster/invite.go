package roster

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Invite notes that the observers among those of whom a reconfiguration makes voters get a vote when they have the log, and
// reports whether the text changes by that.
func (r *Roster) Invite(change *sdk.Reshape) (news bool) {
	joining, _ := r.read(change)
	for _, text := range joining {
		said, err := parseLine(text)
		if err != nil || said.Observer {
			continue
		}
		if m := r.find(r.named(said.ID)); m != nil && m.Observer && !m.invited && m.Addr == said.Addr {
			m.invited, news = true, true
		}
	}
	return news
}

// Invited lists the members that wait for their votes, by id.
func (r *Roster) Invited() (list []sdk.Member) {
	for _, m := range r.members {
		if m.invited {
			list = append(list, m.Member)
		}
	}
	return list
}

// Voters lists the members that are to vote once a plan is carried out, and reports whether one of them has no vote yet.
func (r *Roster) Voters(plan *Plan) (voters []sdk.Member, waits bool) {
	for _, m := range slices.Concat(r.members, r.joining(plan)) {
		leaves := slices.Contains(plan.Remove, m.ID) || slices.ContainsFunc(plan.Demote, func(d sdk.Member) bool { return d.ID == m.ID })
		if leaves || m.Observer && !m.invited && !slices.Contains(plan.Promote, m.ID) {
			continue
		}
		if i := slices.IndexFunc(plan.Move, func(moved sdk.Member) bool { return moved.ID == m.ID }); i >= 0 {
			m.Addr = plan.Move[i].Addr
		}
		voters, waits = append(voters, m.Member), waits || m.Observer
	}
	return voters, waits
}

// joining are the members that a plan is yet to add. All of them begin without a vote.
func (r *Roster) joining(plan *Plan) (list []member) {
	for _, m := range plan.Add {
		if r.find(m.ID) == nil {
			m.Observer = true
			list = append(list, member{Member: m})
		}
	}
	return list
}
