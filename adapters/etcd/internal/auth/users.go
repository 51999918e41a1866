package auth

import (
	"context"
	"encoding/base64"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk/access"
)

var errBadHash = status.Errorf(codes.InvalidArgument,
	"etcdserver: the hashed password is no bcrypt hash in base64 with a cost of at most %d", access.MaxBcryptCost)

// hash returns what the cluster stores of a password, or else of a bcrypt hash in base64.
func (s *Service) hash(ctx context.Context, password, hashed string) (*access.Password, error) {
	if password == "" && hashed != "" {
		decoded, err := base64.StdEncoding.DecodeString(hashed)
		if given := (&access.Password{Hash: string(decoded)}); err == nil && given.IsBcrypt() {
			return given, nil
		}
		return nil, errBadHash
	}
	select {
	case s.hashing <- struct{}{}:
		defer func() { <-s.hashing }()
	case <-ctx.Done():
		return nil, store.Failure(ctx.Err())
	}
	if password == "" { // etcd allows it, and Grove's own hash does not
		empty, err := bcrypt.GenerateFromPassword(nil, bcrypt.MinCost)
		return &access.Password{Hash: string(empty)}, err
	}
	stored, err := access.HashPassword("", password, false)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, "etcdserver: "+err.Error())
	}
	return stored, nil
}

// UserAdd implements pb.AuthServer.
func (s *Service) UserAdd(ctx context.Context, r *pb.AuthUserAddRequest) (_ *pb.AuthUserAddResponse, err error) {
	request := access.Request{Do: access.AddAccount, Name: s.nameOf(r.GetName())}
	if !r.GetOptions().GetNoPassword() {
		if request.Password, err = s.hash(ctx, r.GetPassword(), r.GetHashedPassword()); err != nil {
			return nil, err
		}
	}
	_, err = s.do(ctx, request)
	return &pb.AuthUserAddResponse{Header: s.header()}, err
}

// UserChangePassword implements pb.AuthServer. Without a password or a hash, it removes the password.
func (s *Service) UserChangePassword(ctx context.Context, r *pb.AuthUserChangePasswordRequest) (_ *pb.AuthUserChangePasswordResponse, err error) {
	request := access.Request{Do: access.ChangeAccount, Name: s.nameOf(r.GetName()), NoPassword: r.GetPassword()+r.GetHashedPassword() == ""}
	if !request.NoPassword {
		if request.Password, err = s.hash(ctx, r.GetPassword(), r.GetHashedPassword()); err != nil {
			return nil, err
		}
	}
	_, err = s.do(ctx, request)
	return &pb.AuthUserChangePasswordResponse{Header: s.header()}, err
}

// UserDelete implements pb.AuthServer.
func (s *Service) UserDelete(ctx context.Context, r *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	_, err := s.do(ctx, access.Request{Do: access.RemoveAccount, Name: s.nameOf(r.GetName())})
	return &pb.AuthUserDeleteResponse{Header: s.header()}, err
}

// UserGrantRole implements pb.AuthServer.
func (s *Service) UserGrantRole(ctx context.Context, r *pb.AuthUserGrantRoleRequest) (*pb.AuthUserGrantRoleResponse, error) {
	_, err := s.do(ctx, access.Request{Do: access.ChangeAccount, Name: s.nameOf(r.GetUser()), Roles: []string{s.nameOf(r.GetRole())}})
	return &pb.AuthUserGrantRoleResponse{Header: s.header()}, err
}

// UserRevokeRole implements pb.AuthServer.
func (s *Service) UserRevokeRole(ctx context.Context, r *pb.AuthUserRevokeRoleRequest) (*pb.AuthUserRevokeRoleResponse, error) {
	_, err := s.do(ctx, access.Request{Do: access.ChangeAccount, Name: s.nameOf(r.GetName()), RemoveRoles: []string{s.nameOf(r.GetRole())}})
	return &pb.AuthUserRevokeRoleResponse{Header: s.header()}, err
}

// UserGet implements pb.AuthServer.
func (s *Service) UserGet(ctx context.Context, r *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	reply, err := s.do(ctx, access.Request{Do: access.ListAccounts, Name: s.nameOf(r.GetName())})
	if err != nil {
		return nil, err
	}
	return &pb.AuthUserGetResponse{Header: s.header(), Roles: shortNames(reply.Accounts[0].Roles, func(role string) string { return role })}, nil
}

// UserList implements pb.AuthServer.
func (s *Service) UserList(ctx context.Context, _ *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	reply, err := s.do(ctx, access.Request{Do: access.ListAccounts})
	return &pb.AuthUserListResponse{Header: s.header(), Users: shortNames(reply.Accounts, func(a access.Account) string { return a.Name })}, err
}

// shortNames returns the names by which etcd's clients know some entries, in their order.
func shortNames[T any](entries []T, fullName func(T) string) (names []string) {
	for _, entry := range entries {
		names = append(names, shortName(fullName(entry)))
	}
	slices.Sort(names)
	return names
}
