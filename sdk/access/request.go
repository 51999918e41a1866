package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/internal/outcome"
)

// Action says what a request asks for.
type Action string

// The actions. Each comment names the fields of Request that the action takes besides Name.
const (
	AddAccount    Action = "add-account"    // Password, Roles, Identities, First, Service
	ChangeAccount Action = "change-account" // Password, KeepOld, DropOld, NoPassword, Roles, Identities and their removal
	RemoveAccount Action = "remove-account"

	AddRole    Action = "add-role"    // Grants, Rights
	ChangeRole Action = "change-role" // Grants, Rights, RemoveRights
	RemoveRole Action = "remove-role"

	AddToken    Action = "add-token"    // Name is the account; TokenHash, TTL, Comment, Limit, Bound
	RevokeToken Action = "revoke-token" // Name is the id

	AddSpace    Action = "add-space"    // Path, Weight, MaxNodes, MaxBytes
	ChangeSpace Action = "change-space" // Weight, MaxNodes, MaxBytes
	RemoveSpace Action = "remove-space" // Force

	SetStream    Action = "set-stream"    // Name is the account; Paths. A token with a limit sends neither, and gets its own
	AddStream    Action = "add-stream"    // the caller gets one for all that it may read, unless it has one; needs nats.account_streams
	ExtendStream Action = "extend-stream" // Name is the id of a stream of tokens; Paths are added
	RemoveStream Action = "remove-stream" // Name is the id

	EnableKeys  Action = "enable-keys"  // Keys; makes the root a space, in which its accounts and roles count
	DisableKeys Action = "disable-keys" // Keys
	KeysState   Action = "keys-state"   // Keys

	// A list has what the caller may see. With a Name it has only that entry, or the tokens of that account.
	ListAccounts Action = "list-accounts" // After
	ListRoles    Action = "list-roles"    // After
	ListTokens   Action = "list-tokens"   // After
	ListSpaces   Action = "list-spaces"   // After
	ListStreams  Action = "list-streams"  // After

	Can  Action = "can"  // Name is an account or SCHEME:ID, such as world:anyone; Operation, Path
	Self Action = "self" // it takes no Name

	// Review asks for an entry and for the Effects of the action in Operation, which changes or removes that entry.
	Review Action = "review"
)

// Reads reports whether an action changes nothing.
func (a Action) Reads() bool {
	return a == Can || a == Self || a == Review || a == KeysState || strings.HasPrefix(string(a), "list-")
}

// Request asks for one change, which is made completely or not at all, or for information.
type Request struct {
	Do   Action `json:"do"`
	Name string `json:"name,omitempty"` // for ChangeAccount, AddToken and Can, "" is the caller

	// Keys confines the request to the accounts and roles of a root, which have a [KeyName], and applies etcd's rules for
	// them. The session needs the identity that KeysFrontend returns.
	Keys sdk.KeyRoot `json:"keys,omitempty"`

	Password         *Password      `json:"password,omitempty"`
	KeepOld          int64          `json:"keep_old,omitempty"`    // how long the replaced password goes on working
	DropOld          bool           `json:"drop_old,omitempty"`    // ends that time now
	NoPassword       bool           `json:"no_password,omitempty"` // removes all passwords
	Roles            []string       `json:"roles,omitempty"`       // to add
	RemoveRoles      []string       `json:"remove_roles,omitempty"`
	Identities       []sdk.Identity `json:"identities,omitempty"` // to add, of the schemes x509, sasl and ip
	RemoveIdentities []sdk.Identity `json:"remove_identities,omitempty"`
	First            bool           `json:"first,omitempty"` // fail with CodeNodeExists if the cluster has ever had an account

	Service bool `json:"service,omitempty"` // the new account SPACE.NAME is a service account; see Account.Space

	Grants       []Grant `json:"grants,omitempty"` // each replaces the role's grant on its path; one without permissions removes it
	Rights       []Right `json:"rights,omitempty"` // to add
	RemoveRights []Right `json:"remove_rights,omitempty"`

	Range *Range `json:"range,omitempty"` // with Keys: replaces the role's range with that span, or without permissions removes it

	TokenHash []byte `json:"token_hash,omitempty"`
	TTL       int64  `json:"ttl,omitempty"` // 0: DefaultTTL
	Comment   string `json:"comment,omitempty"`
	Limit     *Limit `json:"limit,omitempty"`
	Bound     bool   `json:"bound,omitempty"` // see Token; at MaxAccountTokens a new token replaces an idle one

	Path     string `json:"path,omitempty"`
	Weight   *int64 `json:"weight,omitempty"` // nil leaves a setting as it is
	MaxNodes *int64 `json:"max_nodes,omitempty"`
	MaxBytes *int64 `json:"max_bytes,omitempty"`
	Force    bool   `json:"force,omitempty"` // remove a space that has nodes, which only their ACLs protect afterwards

	Paths []string `json:"paths,omitempty"` // of a stream; none: the account's present spaces

	Guard string `json:"guard,omitempty"` // from Effects: the request fails with CodeBadVersion if they or the entry have changed

	After     string `json:"after,omitempty"`     // Reply.Next of the page before
	Operation string `json:"operation,omitempty"` // read, write, create, delete or admin with a Path, or a Right without
	Prefix    bool   `json:"prefix,omitempty"`    // Can asks about all etcd keys that begin with the key at Path
}

// Reply answers a request. After a change it has the entry as it is now.
type Reply struct {
	Error   string   `json:"error,omitempty"`   // why the request failed
	Code    sdk.Code `json:"code,omitempty"`    // CodeNoAuth, CodeNoNode, CodeNodeExists, CodeNotEmpty, CodeBadArguments or another
	Missing string   `json:"missing,omitempty"` // see Error
	Warning string   `json:"warning,omitempty"`

	Accounts []Account `json:"accounts,omitempty"`
	Roles    []Role    `json:"roles,omitempty"`
	Tokens   []Token   `json:"tokens,omitempty"`
	Spaces   []Space   `json:"spaces,omitempty"`
	Streams  []Stream  `json:"streams,omitempty"`
	Next     string    `json:"next,omitempty"` // the list goes on after this

	Caller   *Caller    `json:"caller,omitempty"`
	Decision *Decision  `json:"decision,omitempty"`
	Keys     *KeyAccess `json:"keys,omitempty"`
	Effects  *Effects   `json:"effects,omitempty"`
}

// Effects says what a removal deletes besides its entry.
type Effects struct {
	Guard         string   `json:"guard"`
	Accounts      []string `json:"accounts,omitempty"` // service accounts
	Tokens        []Token  `json:"tokens,omitempty"`
	Rules         []string `json:"rules,omitempty"`   // their paths
	Modules       []string `json:"modules,omitempty"` // their paths
	Roles         []string `json:"roles,omitempty"`
	Holders       []string `json:"holders,omitempty"`        // the accounts that stay, and lose a role
	NarrowedRoles []string `json:"narrowed_roles,omitempty"` // the roles that stay, and lose grants

	// Clients add these as they run, so the guard does not cover them.
	Logins    int      `json:"logins,omitempty"` // the number of tokens from logins
	Consumers []string `json:"consumers,omitempty"`
	Streams   []int64  `json:"streams,omitempty"` // the NATS streams, if Consumers may lack some of their consumers
}

// Error is the failure of a request. It wraps its code.
type Error struct {
	Code    sdk.Code
	Message string
	Missing string // with CodeNoNode, what does not exist, such as account, role or grant
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the code.
func (e *Error) Unwrap() error { return e.Code }

// ReasonUnconfirmed is the message of a change whose outcome the server has not learnt. Clients compare it, so it never
// changes.
const ReasonUnconfirmed = "the cluster has not confirmed the change, which may still take effect"

// Is lets errors.Is find client.ErrUnknownOutcome in the error of a change that may have been applied.
func (e *Error) Is(target error) bool {
	return target == outcome.ErrUnknown && e.Message == ReasonUnconfirmed
}

// Err returns the failure in a reply as an *Error, or nil.
func (r *Reply) Err() error {
	if r.Error == "" {
		return nil
	}
	return &Error{Code: r.Code, Message: r.Error, Missing: r.Missing}
}

// prefix marks a request in the text of a reconfig.
const prefix = "access="

// Reshape returns the request as a reconfig carries it. The data of the answer is a Reply in JSON.
func (r Request) Reshape() sdk.Reshape {
	text, _ := json.Marshal(r) // texts and numbers cannot fail
	return sdk.Reshape{Members: prefix + string(text), Version: -1}
}

// Parse is the reverse of [Request.Reshape]. It reports false for a reconfig that carries no request. A request with a
// field that this release does not know gives an error, because ignoring a limit would allow too much.
func Parse(change *sdk.Reshape) (r Request, ok bool, err error) {
	text, ok := strings.CutPrefix(change.Members, prefix)
	if ok {
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(&r)
	}
	return r, ok, err
}

// Conn sends a reconfig, as *client.Client does.
type Conn interface {
	// Reconfig returns the data of the answer.
	Reconfig(ctx context.Context, change sdk.Reshape) (string, sdk.Stat, error)
}

// Do sends a request and returns the reply, with all pages of a list. If the server refuses it, the error is an *Error.
func Do(ctx context.Context, conn Conn, request Request) (all Reply, err error) {
	for {
		text, _, err := conn.Reconfig(ctx, request.Reshape())
		hasMessage := sdk.NoteFrom(ctx).Message != "" // the refusal of a message names its own cause
		if errors.Is(err, sdk.CodeBadArguments) && !hasMessage || errors.Is(err, sdk.CodeReconfigDisabled) {
			return all, fmt.Errorf("the server has no accounts, or the request is too large for it: %w", err)
		} else if errors.Is(err, outcome.ErrUnknown) { // the client names only the reconfig that carries the request
			return all, fmt.Errorf("%s: %w", strings.TrimSpace(string(request.Do)+" "+request.Name), err)
		} else if err != nil {
			return all, err
		}
		var page Reply
		if err := json.Unmarshal([]byte(text), &page); err != nil {
			return all, fmt.Errorf("read the server's reply: %w", err)
		}
		page.Accounts, page.Roles = append(all.Accounts, page.Accounts...), append(all.Roles, page.Roles...)
		page.Tokens, page.Spaces = append(all.Tokens, page.Tokens...), append(all.Spaces, page.Spaces...)
		page.Streams = append(all.Streams, page.Streams...)
		if all, request.After = page, page.Next; page.Next == "" {
			return all, all.Err()
		}
	}
}
