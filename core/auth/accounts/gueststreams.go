package accounts

import (
	"fmt"
	"slices"
)

// The changes of a further space can push unread messages out of a stream. So a guest role adds no space to the stream that
// an account has got on demand, except the first. A stream with chosen paths takes all that roles open below them.

// spacesOfRoles returns the sorted names of the spaces to which some roles belong.
func spacesOfRoles(roles []string) (names []string) {
	for _, role := range roles {
		names = append(names, spaceOfRole(role))
	}
	return merged(names, nil, []string{""})
}

// acceptedRoles returns the roles of its account with which an automatic stream reads.
func (s *stream) acceptedRoles(a *account) []string {
	ignored := slices.DeleteFunc(slices.Clone(a.GuestRoles), func(role string) bool { return slices.Contains(s.Spaces, spaceOfRole(role)) })
	return without(a.Roles, ignored)
}

// acceptSpaces updates the automatic stream of an account that has just been given some roles. A space stays accepted
// without a role, so the stream continues when that returns.
func (e *edit) acceptSpaces(a *account, given []string) {
	i := slices.IndexFunc(a.Streams, func(s stream) bool { return s.Automatic })
	if i < 0 || len(given) == 0 {
		return
	}
	a.Streams = slices.Clone(a.Streams)
	s := &a.Streams[i]
	s.Spaces = merged(s.Spaces, spacesOfRoles(without(a.Roles, a.GuestRoles)), nil)
	s.Spaces = slices.DeleteFunc(s.Spaces, func(name string) bool { return e.spaces.byName[name] == nil })
	if len(s.Spaces) == 0 {
		s.Spaces = spacesOfRoles(given)
	}
	if len(without(spacesOfRoles(given), s.Spaces)) > 0 {
		e.warn(fmt.Sprintf("the NATS stream of %s gets this space only after that user runs 'grove stream set %[1]s /'", a.Name))
	}
}

// spacesLeftOut returns the paths of the spaces in which an account has only guest roles that its automatic stream ignores.
func spacesLeftOut(t *Table, s *stream) []string {
	whole := *s
	whole.Automatic = false
	return slices.DeleteFunc(without(spacesOf(t, &whole), spacesOf(t, s)), func(space string) bool {
		most, _ := t.Rights(Proves(streamCredential(s)), space) // a role above the spaces may open it
		return most != 0
	})
}
