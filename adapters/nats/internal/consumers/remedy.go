package consumers

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// maxCommand limits the bytes of a command in a finding.
const maxCommand = 400

// leftBehind describes a consumer of the shared stream whose account has got its own stream since.
const leftBehind = "your account has its own stream now: remove this consumer with 'grove nats consumer remove NAME --stream shared'"

// ownStream is the stream of an account, as its reader sees it. It is zero for the shared stream.
type ownStream struct {
	sdk.LoginStream
	account string
}

// remedyFor says how the stream gets the nodes below a path.
func (s ownStream) remedyFor(path string) string {
	hasRole := slices.ContainsFunc(s.Lacks, func(space string) bool { return sdk.Below(path, space) })
	switch {
	case slices.Contains(s.Paths, "/") && hasRole:
		return "to accept the account's guest roles, " + s.adding()
	case slices.ContainsFunc(s.Paths, func(own string) bool { return sdk.Below(path, own) || sdk.Below(own, path) }):
		return "give the account a role that reads them"
	case s.OnDemand:
		return "use a token that also allows them, after 'grove stream extend' to keep the consumers; a space needs a role too"
	case hasRole:
		return s.adding(path)
	}
	return "a space needs a role; " + s.adding(path)
}

// remedyForSpace says how a consumer of the shared stream gets a space. The account is "" unless it is the asker's.
func remedyForSpace(account string) string {
	if account == "" {
		return "its program needs a token that is limited to the space, or its account a stream: see 'grove stream set --help'"
	}
	return "use a token that is limited to the space, or " + ownStreamFor(account)
}

// ownStreamFor says how an account leaves the shared stream.
func ownStreamFor(account string) string {
	return "for a stream with your spaces and all public nodes, in which your consumers start over, run: " + setCommand(account, "/")
}

// adding says how to add paths to the stream. The command replaces the paths, so it must name the present ones too.
func (s ownStream) adding(paths ...string) string {
	command := setCommand(s.account, slices.Concat(s.Paths, paths)...)
	if len(s.Paths) == 0 || len(command) > maxCommand {
		return "run 'grove stream set' with that path and all that 'grove stream list' prints"
	}
	return "run: " + command
}

// setCommand returns the line for a shell that gives the stream of an account some paths.
func setCommand(account string, paths ...string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:@"
	line := "grove stream set"
	for _, word := range append([]string{account}, paths...) {
		if strings.Trim(word, plain) != "" {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		line += " " + word
	}
	return line
}
