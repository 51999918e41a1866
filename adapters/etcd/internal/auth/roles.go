package auth

import (
	"context"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const writePerms = sdk.PermCreate | sdk.PermDelete | sdk.PermWrite

// permsOf has Grove's permissions for each of etcd's.
var permsOf = map[authpb.Permission_Type]access.Perms{
	authpb.Permission_READ:      access.Perms(sdk.PermRead),
	authpb.Permission_WRITE:     access.Perms(writePerms),
	authpb.Permission_READWRITE: access.Perms(writePerms | sdk.PermRead),
}

// RoleAdd implements pb.AuthServer.
func (s *Service) RoleAdd(ctx context.Context, r *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	_, err := s.do(ctx, access.Request{Do: access.AddRole, Name: s.nameOf(r.GetName())})
	return &pb.AuthRoleAddResponse{Header: s.header()}, err
}

// RoleDelete implements pb.AuthServer.
func (s *Service) RoleDelete(ctx context.Context, r *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	_, err := s.do(ctx, access.Request{Do: access.RemoveRole, Name: s.nameOf(r.GetRole())})
	return &pb.AuthRoleDeleteResponse{Header: s.header()}, err
}

// RoleGrantPermission implements pb.AuthServer.
func (s *Service) RoleGrantPermission(ctx context.Context, r *pb.AuthRoleGrantPermissionRequest) (*pb.AuthRoleGrantPermissionResponse, error) {
	p := r.GetPerm()
	if p == nil || permsOf[p.GetPermType()] == 0 {
		return nil, rpctypes.ErrGRPCPermissionNotGiven
	}
	grant := &access.Range{Start: access.KeyText(p.GetKey()), End: access.KeyText(p.GetRangeEnd()), Perms: permsOf[p.GetPermType()]}
	_, err := s.do(ctx, access.Request{Do: access.ChangeRole, Name: s.nameOf(r.GetName()), Range: grant})
	return &pb.AuthRoleGrantPermissionResponse{Header: s.header()}, err
}

// RoleRevokePermission implements pb.AuthServer.
func (s *Service) RoleRevokePermission(ctx context.Context, r *pb.AuthRoleRevokePermissionRequest) (*pb.AuthRoleRevokePermissionResponse, error) {
	grant := &access.Range{Start: access.KeyText(r.GetKey()), End: access.KeyText(r.GetRangeEnd())}
	_, err := s.do(ctx, access.Request{Do: access.ChangeRole, Name: s.nameOf(r.GetRole()), Range: grant})
	return &pb.AuthRoleRevokePermissionResponse{Header: s.header()}, err
}

// RoleGet implements pb.AuthServer.
func (s *Service) RoleGet(ctx context.Context, r *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	reply, err := s.do(ctx, access.Request{Do: access.ListRoles, Name: s.nameOf(r.GetRole())})
	if err != nil {
		return nil, err
	}
	response := &pb.AuthRoleGetResponse{Header: s.header()}
	if r.GetRole() == access.RootName {
		response.Perm = []*authpb.Permission{{PermType: authpb.Permission_READWRITE, RangeEnd: []byte(lowestKey)}}
		return response, nil
	}
	for _, grant := range reply.Roles[0].Ranges {
		for kind, perms := range permsOf {
			if perms == grant.Perms {
				response.Perm = append(response.Perm, &authpb.Permission{PermType: kind, Key: []byte(grant.Start), RangeEnd: []byte(grant.End)})
			}
		}
	}
	return response, nil
}

// RoleList implements pb.AuthServer.
func (s *Service) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	reply, err := s.do(ctx, access.Request{Do: access.ListRoles})
	return &pb.AuthRoleListResponse{Header: s.header(), Roles: shortNames(reply.Roles, func(r access.Role) string { return r.Name })}, err
}
