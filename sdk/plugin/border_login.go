package plugin

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

func answerLogIn(ctx context.Context, host sdk.CompleteHost, request *pluginpb.LogIn) (*pluginpb.Frame, error) {
	who, err := host.LogIn(ctx, sdk.Credentials{
		User: string(request.GetUser()), Secret: string(request.GetSecret()), Frontend: gateName,
		Address: string(request.GetAddress()), AccountsOnly: request.GetAccountsOnly(), Keys: sdk.KeyRoot(request.GetKeys()),
		Link: identityOf(request.GetLink()),
	})
	return &pluginpb.Frame{Body: &pluginpb.Frame_LoggedIn{LoggedIn: &pluginpb.LoggedIn{Identities: each(who, identity)}}}, err
}

func answerRights(ctx context.Context, host sdk.CompleteHost, request *pluginpb.AwaitRights) (*pluginpb.Frame, error) {
	rights, err := host.AwaitRights(ctx, each(request.GetIdentities(), identityOf), request.GetKnown())
	subtrees := each(rights.Subtrees, func(s sdk.SubtreePerm) *pluginpb.SubtreePerm {
		return &pluginpb.SubtreePerm{Path: []byte(s.Path), Perms: int32(s.Perms)}
	})
	keys := each(rights.Keys, func(k sdk.KeyPerm) *pluginpb.KeyPerm {
		return &pluginpb.KeyPerm{Root: []byte(k.Root), Start: []byte(k.Span.Start), End: []byte(k.Span.End), Perms: int32(k.Perms)}
	})
	answer := &pluginpb.Rights{
		Version: rights.Version, Subtrees: subtrees, Keys: keys, Admin: rights.Admin, SpaceRemoved: rights.SpaceRemoved,
		Changes: rights.Changes,
	}
	return &pluginpb.Frame{Body: &pluginpb.Frame_Rights{Rights: answer}}, err
}
