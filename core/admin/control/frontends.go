package control

import (
	"fmt"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// The actions of a FrontendRequest.
const (
	FrontendList    = "list"
	FrontendRestart = "restart"
	FrontendReload  = "reload" // each member reads its own configuration again
)

// maxName limits the names of a frontend and a member in a request, in bytes.
const maxName = 255

// FrontendRequest asks members about their plugins. It cannot name a program: a member runs only those of its own
// configuration. A list needs the permission to read the members, and the rest the permission to change them.
type FrontendRequest struct {
	Do     string `json:"do"`               // list, restart or reload
	Name   string `json:"name,omitempty"`   // for restart: the frontend
	Member string `json:"member,omitempty"` // "" for all members
}

// Reshape returns the request in its wire form.
func (r FrontendRequest) Reshape() sdk.Reshape {
	return sdk.Reshape{Members: frontendPrefix + string(encodeJSON(r)), Version: -1}
}

// Validate returns an error that wraps sdk.CodeBadArguments if the request is malformed.
func (r FrontendRequest) Validate() error {
	switch {
	case r.Do != FrontendList && r.Do != FrontendRestart && r.Do != FrontendReload:
		return fmt.Errorf("%w: frontends can be listed, restarted and reloaded", sdk.CodeBadArguments)
	case (r.Name != "") != (r.Do == FrontendRestart):
		return fmt.Errorf("%w: a restart needs the name of a frontend, and no other request has one", sdk.CodeBadArguments)
	case len(r.Name) > maxName || len(r.Member) > maxName:
		return fmt.Errorf("%w: a name has at most %d bytes", sdk.CodeBadArguments, maxName)
	}
	return nil
}

func (r FrontendRequest) describe() (operation, details string) {
	where := " on all members"
	if r.Member != "" {
		where = " on " + r.Member
	}
	return opFrontend, strings.TrimSpace(r.Do+" "+r.Name) + where
}

// FrontendReply answers a FrontendRequest. On the wire it is JSON.
type FrontendReply struct {
	Error   string            `json:"error,omitempty"` // names each member that has not done what was asked, and why
	Members []MemberFrontends `json:"members"`
}

// MemberFrontends is one member's part of a FrontendReply.
type MemberFrontends struct {
	Member string `json:"member"`
	Error  string `json:"error,omitempty"` // why the member could not be asked, or has failed

	Lacks     bool            `json:"lacks,omitempty"`     // for restart: the member has no such frontend
	Frontends []FrontendState `json:"frontends,omitempty"` // for list

	// These fields name the frontends that a reload has started, restarted and stopped.
	Added   []string `json:"added,omitempty"`
	Changed []string `json:"changed,omitempty"`
	Removed []string `json:"removed,omitempty"`

	// RolledBack says that a reload has failed after its trial, so that the member has returned to its old entries.
	RolledBack bool `json:"rolled_back,omitempty"`
}

// FrontendState describes one plugin of a member.
type FrontendState struct {
	Name      string `json:"name"`
	State     string `json:"state"`
	CrashLoop bool   `json:"crash_loop,omitempty"`
	Restarts  int    `json:"restarts"`
	Build     string `json:"build,omitempty"` // the SHA-256 of the running program; "" for the server's own program

	// Only an operator who may restart the frontend gets these fields. The texts come from the frontend, and may quote data.
	Where     string    `json:"where,omitempty"`
	PID       int       `json:"pid,omitempty"`
	Since     time.Time `json:"since,omitzero"`
	Warning   string    `json:"warning,omitempty"`
	LastError string    `json:"last_error,omitempty"`
}

// hideDetails removes what only an operator who may restart the frontends gets.
func (r *FrontendReply) hideDetails() {
	for _, member := range r.Members {
		for i, f := range member.Frontends {
			member.Frontends[i] = FrontendState{Name: f.Name, State: f.State, CrashLoop: f.CrashLoop, Restarts: f.Restarts, Build: f.Build}
		}
	}
}
