package budget

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// users adds up what the clients of each user hold. The budget's lock guards it.
type users struct {
	held     map[string]amounts // of those that hold something; "" stands for all clients without a user
	maxLight int64              // bytes of the requests and replies of a light user
	light    int64              // those bytes of all light users
}

// add changes the bytes that a user holds for one use.
func (u *users) add(user string, use sdk.MemoryUse, bytes int64) {
	held := u.held[user]
	if u.isLight(user, held.transient()) {
		u.light -= held.transient()
	}
	held[use] += bytes
	if u.isLight(user, held.transient()) {
		u.light += held.transient()
	}
	if held == (amounts{}) {
		delete(u.held, user)
	} else {
		u.held[user] = held
	}
}

func (u *users) isLight(user string, bytes int64) bool { return user != "" && bytes <= u.maxLight }

// transient returns the bytes of a user's requests and replies.
func (u *users) transient(user string) int64 {
	held := u.held[user]
	return held.transient()
}

// staysLight reports whether a user is light with some more bytes, and the light users have room for them.
func (u *users) staysLight(user string, more int64) bool {
	return u.isLight(user, u.transient(user)+more) && u.light+more <= 2*u.maxLight
}

// owner is a user, or the address of clients without one.
type owner struct{ user, address string }

func (a *Account) owner() owner {
	if user := a.User(); user != "" {
		return owner{user: user}
	}
	return owner{address: a.address}
}

// User returns the user against which the account counts, or "".
func (a *Account) User() string {
	if name := a.name.Load(); name != nil {
		return *name
	}
	return ""
}

// SetUser makes all that the account holds count against a user, or with "" against none. The call is cheap if the user
// stays the same.
func (a *Account) SetUser(user string) {
	if a.User() == user {
		return
	}
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	for use, bytes := range a.held {
		b.users.add(a.User(), sdk.MemoryUse(use), -bytes)
		b.users.add(user, sdk.MemoryUse(use), bytes)
	}
	a.name.Store(new(user))
	if a.waiting > 0 {
		b.admit()
	}
}

// SetUser calls [Account.SetUser] for a client of the gate. The gate itself does that for a client that has a session.
// The function does nothing if the gate is in another process.
func SetUser(client sdk.Client, user string) {
	hold, ok := client.Hold().(interface{ setUser(string) })
	if ok {
		hold.setUser(user)
	}
}

func (h *Hold) setUser(user string) { h.account.SetUser(user) }

// Uses returns the memory of each user that holds some, and the part of it for watches and identities.
func (b *Budget) Uses() (uses []usage.Use) {
	b.mu.Lock()
	defer b.mu.Unlock()
	watchLimit := max(b.stateLimit()-b.lastingCut, b.users.maxLight)
	for user, held := range b.users.held {
		uses = append(uses,
			usage.Use{Resource: usage.MemoryBytes, User: user, Amount: held.total(), Limit: b.limit},
			usage.Use{Resource: usage.WatchBytes, User: user, Amount: held[sdk.ForState], Limit: watchLimit})
	}
	return uses
}
