package main

import (
	"bytes"
	"context"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// The callers. Their password is their name.
const (
	root   = "root"
	nobody = "-" // sends no token
)

// as returns a context with the token of a user. Like etcd's client, it goes without one if it gets none.
func (s *server) as(ctx context.Context, user string) context.Context {
	if _, asked := s.tokens[user]; !asked && user != nobody {
		login, err := pb.NewAuthClient(s.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: user})
		if !unavailable(err) {
			s.tokens[user] = login.GetToken()
		}
	}
	if s.tokens[user] == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, s.tokens[user])
}

// forgetTokens drops the tokens that a request may have ended, and the streams that have used them.
func (r *run) forgetTokens(request proto.Message) {
	for _, s := range r.servers() {
		switch request := request.(type) {
		case *pb.AuthEnableRequest, *pb.AuthDisableRequest:
			clear(s.tokens)
			r.closeWatches(s)
		case interface{ GetName() string }:
			switch request.(type) {
			case *pb.AuthUserAddRequest, *pb.AuthUserDeleteRequest, *pb.AuthUserChangePasswordRequest:
				delete(s.tokens, request.GetName())
			}
		}
	}
}

func asRoot(action string, request proto.Message) step {
	return step{user: root, action: "Auth." + action, request: request}
}

func addUser(name string) step {
	return asRoot("UserAdd", &pb.AuthUserAddRequest{Name: name, Password: name})
}

// enableAuth returns the steps that give each user a role, and then make logins necessary.
func enableAuth() (steps []step) {
	for _, name := range []string{root, "ann", "bob"} {
		steps = append(steps, addUser(name), asRoot("RoleAdd", &pb.AuthRoleAddRequest{Name: name}),
			asRoot("UserGrantRole", &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	all := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte("/a"), RangeEnd: []byte("/b")}
	return append(steps, asRoot("RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: "ann", Perm: all}),
		asRoot("AuthEnable", &pb.AuthEnableRequest{}))
}

// authCall returns a request of the service Auth, and queues the steps that undo what would stop the other ones.
func (s *script) authCall() (string, proto.Message) {
	user, role := pick(s, "ann", "bob"), pick(s, "ann", "ann", "bob", "bob", "third")
	key, end := s.span()
	for _, earlier := range s.granted { // if a role has several ranges from one key, etcd may add a permission that it should replace
		if earlier.Role == role && bytes.Equal(earlier.Key, key) {
			end = earlier.RangeEnd
		}
	}
	switch x := s.IntN(40); {
	case x < 14:
		granted := &authpb.Permission{PermType: authpb.Permission_Type(min(2, s.IntN(4))), Key: key, RangeEnd: end}
		s.granted = append(s.granted, &pb.AuthRoleRevokePermissionRequest{Role: role, Key: key, RangeEnd: end})
		return "RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: granted}
	case x < 20:
		other := &pb.AuthRoleRevokePermissionRequest{Role: role, Key: key, RangeEnd: end}
		return "RoleRevokePermission", pick(s, append(s.granted, other)...)
	case x < 24:
		return "UserGrantRole", &pb.AuthUserGrantRoleRequest{User: pick(s, user, user, user, "none"), Role: role}
	case x < 26:
		return "UserRevokeRole", &pb.AuthUserRevokeRoleRequest{Name: user, Role: role}
	case x < 29:
		return "RoleGet", &pb.AuthRoleGetRequest{Role: role}
	case x < 31:
		return "UserGet", &pb.AuthUserGetRequest{Name: pick(s, user, root, "none")}
	case x < 33:
		return "RoleAdd", &pb.AuthRoleAddRequest{Name: role}
	case x < 34:
		return "RoleDelete", &pb.AuthRoleDeleteRequest{Role: role}
	case x < 35:
		s.queued = append(s.queued, addUser(user), asRoot("UserGrantRole", &pb.AuthUserGrantRoleRequest{User: user, Role: user}))
		return "UserDelete", &pb.AuthUserDeleteRequest{Name: pick(s, user, user, root)}
	case x < 36:
		return "UserChangePassword", &pb.AuthUserChangePasswordRequest{Name: user, Password: user}
	case x < 37:
		s.queued = append(s.queued, step{user: nobody, action: "KV.Put", request: s.put()}, asRoot("AuthEnable", &pb.AuthEnableRequest{}))
		return "AuthDisable", &pb.AuthDisableRequest{}
	case x < 38:
		return "UserList", &pb.AuthUserListRequest{}
	case x < 39:
		return "RoleList", &pb.AuthRoleListRequest{}
	}
	return "AuthStatus", &pb.AuthStatusRequest{}
}
