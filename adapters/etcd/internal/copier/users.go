package copier

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// directory is the users and roles of a store.
type directory struct {
	users map[string][]string                               // the roles of each
	roles map[string]map[sdk.KeySpan]authpb.Permission_Type // the permissions of each
}

func (s side) authStatus(ctx context.Context) (*pb.AuthStatusResponse, error) {
	response := new(pb.AuthStatusResponse)
	return response, s.ask(ctx, pb.Auth_AuthStatus_FullMethodName, &pb.AuthStatusRequest{}, response)
}

func (s side) directory(ctx context.Context) (directory, error) {
	d := directory{map[string][]string{}, map[string]map[sdk.KeySpan]authpb.Permission_Type{}}
	users, roles := new(pb.AuthUserListResponse), new(pb.AuthRoleListResponse)
	err := s.ask(ctx, pb.Auth_UserList_FullMethodName, &pb.AuthUserListRequest{}, users)
	err = cmp.Or(err, s.ask(ctx, pb.Auth_RoleList_FullMethodName, &pb.AuthRoleListRequest{}, roles))
	for i := 0; i < len(users.Users) && err == nil; i++ {
		user := new(pb.AuthUserGetResponse)
		err = s.ask(ctx, pb.Auth_UserGet_FullMethodName, &pb.AuthUserGetRequest{Name: users.Users[i]}, user)
		d.users[users.Users[i]] = user.Roles
	}
	for i := 0; i < len(roles.Roles) && err == nil; i++ {
		role := new(pb.AuthRoleGetResponse)
		err = s.ask(ctx, pb.Auth_RoleGet_FullMethodName, &pb.AuthRoleGetRequest{Role: roles.Roles[i]}, role)
		d.roles[roles.Roles[i]] = bySpan(role.Perm)
	}
	if err != nil {
		return d, fmt.Errorf("read the users, which needs the role root unless only the keys are copied: %w", err)
	}
	return d, nil
}

// bySpan returns what some permissions grant. etcd can list a span twice, and its older releases have spans that begin with
// no key or are empty.
func bySpan(perms []*authpb.Permission) map[sdk.KeySpan]authpb.Permission_Type {
	spans := map[sdk.KeySpan]authpb.Permission_Type{}
	for _, p := range perms {
		span, kind := sdk.KeySpan{Start: string(p.GetKey()), End: string(p.GetRangeEnd())}, p.GetPermType()
		if !span.Single() {
			span.Start = max(span.Start, string(everything))
		}
		if other, twice := spans[span]; twice && other != kind {
			kind = authpb.Permission_READWRITE
		}
		if span.Start != "" && !span.Empty() {
			spans[span] = kind
		}
	}
	return spans
}

// users copies the users and roles. Grove keeps its own if etcd has none.
type users struct {
	from, to side
	auth     *authState
	report   func(string)
	fenced   bool // the fence stands

	copied       *pb.AuthStatusResponse // of etcd, before the last copy; nil before the first
	theirs       directory
	lacking      []string // the users whose passwords are not copied
	whyLacks     error
	passwordless []string // the users that log in only with a certificate
}

var errUncheckedUsers = errors.New("etcd's users or roles have changed, and behind the fence this etcd lets every client change them; " +
	"Grove does not have that change: find out who made it before you copy again or go back")

// copy makes Grove's users and roles those of etcd, unless they have not changed since the last call.
func (u *users) copy(ctx context.Context) error {
	for {
		now, err := u.auth.read(ctx)
		if err != nil {
			return fmt.Errorf("read the users: %w", err)
		}
		before := u.copied
		if u.copied = now; before != nil && before.AuthRevision == now.AuthRevision {
			return nil
		}
		if u.theirs, err = u.from.directory(ctx); err != nil || before == nil && len(u.theirs.users)+len(u.theirs.roles) == 0 {
			return err
		}
		ours, err := u.to.directory(ctx)
		if err != nil {
			return err
		}
		unchecked, err := u.areUnchecked(ctx)
		switch {
		case err != nil:
			return err
		case unchecked && (before != nil || !u.theirs.matches(ours)):
			return errUncheckedUsers
		case unchecked:
			u.report(notCopied + "passwords that have changed since the fence, behind which this etcd lets every client change them")
			return nil
		}
		for _, c := range slices.Concat(u.changes(ours), u.passwords(ctx)) {
			if err := u.to.call(ctx, "/etcdserverpb.Auth/"+c.method, c.request, new(pb.AuthEnableResponse)); err != nil { // all have only a header
				return fmt.Errorf("%s %q: %w", c.method, c.name, err)
			}
		}
		u.report(fmt.Sprintf("copied %d users and %d roles", len(u.theirs.users), len(u.theirs.roles)))
	}
}

// areUnchecked reports whether the fence has opened etcd's users to clients without the role root. Such a client can
// also disable the logins, so those that an earlier step has enabled in Grove count too.
func (u *users) areUnchecked(ctx context.Context) (bool, error) {
	if !u.fenced || !u.auth.release.opensBehindFence() {
		return false, nil
	}
	ours, err := u.to.authStatus(ctx)
	return u.copied.GetEnabled() || ours.GetEnabled(), err
}

// matches reports whether a copy of the directory would change nothing in Grove's.
func (d directory) matches(ours directory) bool {
	return len((&users{theirs: d, report: func(string) {}}).changes(ours)) == 0
}

// findings returns what the operator must know about the passwords; see examination.
func (u *users) findings() (list []string) {
	if len(u.lacking) > 0 {
		list = append(list, fmt.Sprintf("%sthe passwords of %s, because %v", notCopied, some(u.lacking), u.whyLacks))
	}
	if len(u.passwordless) > 0 {
		list = append(list, notExamined+"whether etcd.client_ca and etcd.clients admit the users without a password: "+some(u.passwordless))
	}
	return list
}

// change is a call of the Auth service.
type change struct {
	method, name string
	request      proto.Message
}

func sortedNames[T any](entries map[string]T) []string { return slices.Sorted(maps.Keys(entries)) }

// changes returns the calls that give Grove the users and roles of etcd, without passwords.
func (u *users) changes(ours directory) (list []change) {
	for _, name := range sortedNames(u.theirs.roles) {
		if ours.roles[name] == nil {
			list = append(list, change{"RoleAdd", name, &pb.AuthRoleAddRequest{Name: name}})
		}
		if name != access.RootName { // it grants all keys, whatever it lists
			list = append(list, grants(name, u.theirs.roles[name], ours.roles[name])...)
		}
	}
	for _, name := range sortedNames(u.theirs.users) {
		has, exists := ours.users[name]
		if !exists {
			list = append(list, change{"UserAdd", name, &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}}})
		}
		for _, role := range slices.Concat(has, u.theirs.users[name]) {
			if !slices.Contains(has, role) {
				list = append(list, change{"UserGrantRole", name, &pb.AuthUserGrantRoleRequest{User: name, Role: role}})
			} else if !slices.Contains(u.theirs.users[name], role) {
				list = append(list, change{"UserRevokeRole", name, &pb.AuthUserRevokeRoleRequest{Name: name, Role: role}})
			}
		}
	}
	for _, name := range sortedNames(ours.users) {
		if _, stays := u.theirs.users[name]; !stays {
			u.report(fmt.Sprintf("removing the user %q, which etcd does not have", name))
			list = append(list, change{"UserDelete", name, &pb.AuthUserDeleteRequest{Name: name}})
		}
	}
	for _, name := range sortedNames(ours.roles) {
		if u.theirs.roles[name] == nil && name != access.RootName { // users can have that one although it is not listed
			u.report(fmt.Sprintf("removing the role %q, which etcd does not have", name))
			list = append(list, change{"RoleDelete", name, &pb.AuthRoleDeleteRequest{Role: name}})
		}
	}
	return list
}

// grants returns the calls that change the permissions of a role.
func grants(role string, wanted, has map[sdk.KeySpan]authpb.Permission_Type) (list []change) {
	for span := range has {
		if _, stays := wanted[span]; !stays {
			request := &pb.AuthRoleRevokePermissionRequest{Role: role, Key: []byte(span.Start), RangeEnd: []byte(span.End)}
			list = append(list, change{"RoleRevokePermission", role, request})
		}
	}
	inOrder := func(a, b sdk.KeySpan) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End)) }
	for _, span := range slices.SortedFunc(maps.Keys(wanted), inOrder) {
		if kind, granted := has[span]; !granted || kind != wanted[span] {
			perm := &authpb.Permission{PermType: wanted[span], Key: []byte(span.Start), RangeEnd: []byte(span.End)}
			list = append(list, change{"RoleGrantPermission", role, &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: perm}})
		}
	}
	return list
}

// passwords returns the calls that set the passwords, and notes the users for which there is none.
func (u *users) passwords(ctx context.Context) (list []change) {
	hashes, err := u.from.passwordHashes(ctx)
	u.passwordless = nil
	u.lacking, u.whyLacks = nil, fmt.Errorf("their hashes are not bcrypt's with a cost of at most %d", access.MaxBcryptCost)
	if err != nil {
		u.whyLacks = fmt.Errorf("etcd's snapshot cannot be read: %w", err)
	}
	for _, name := range sortedNames(u.theirs.users) {
		if hash, known := hashes[name]; known && (len(hash) == 0 || (&access.Password{Hash: string(hash)}).IsBcrypt()) {
			request := &pb.AuthUserChangePasswordRequest{Name: name, HashedPassword: base64.StdEncoding.EncodeToString(hash)}
			list = append(list, change{"UserChangePassword", name, request})
			if len(hash) == 0 {
				u.passwordless = append(u.passwordless, name)
			}
		} else {
			u.lacking = append(u.lacking, name)
		}
	}
	if at := slices.IndexFunc(list, func(c change) bool { return c.name == access.RootName }); at >= 0 { // the copy may log in with it
		root := list[at]
		list = append(slices.Delete(list, at, at+1), root)
	}
	return list
}

// check returns an error if a password is not copied.
func (u *users) check() error {
	if len(u.lacking) == 0 {
		return nil
	}
	return fmt.Errorf("not the passwords of %s, because %w", strings.Join(u.lacking, ", "), u.whyLacks)
}

// finish enables the logins if etcd has them. Grove may refuse the copy's own calls after that.
func (u *users) finish(ctx context.Context, result *Result) error {
	enabled := result.Logins
	result.Users, result.Roles, result.Logins = len(u.theirs.users), len(u.theirs.roles), u.copied.Enabled
	if err := u.check(); err != nil {
		advice := "set them with 'etcdctl user passwd'"
		if result.Logins {
			advice += ", and then run 'etcdctl auth enable'"
		}
		return fmt.Errorf("the keys, users and roles are copied, but %w; %s", err, advice)
	}
	if !result.Logins || enabled {
		return nil
	}
	if err := u.to.call(ctx, pb.Auth_AuthEnable_FullMethodName, &pb.AuthEnableRequest{}, new(pb.AuthEnableResponse)); err != nil {
		return fmt.Errorf("the keys, users and roles are copied, but the logins are not enabled: %w", err)
	}
	return nil
}
