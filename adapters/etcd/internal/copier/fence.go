package copier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// fenceOwner is the member ID in the alarm of the fence. A real alarm has the ID of an existing member.
const fenceOwner = 0x67726f7665 // "grove"

// liftFence says how the operator lifts the fence.
const liftFence = "'etcdctl alarm disarm' lifts the fence"

var (
	errFenceStands = errors.New("etcd may still be fenced: " + liftFence)
	errFenceLifted = errors.New("etcd takes writes as before")
)

// fence makes etcd refuse writes of keys, and grants and ends of leases, by its alarm CORRUPT. The alarm NOSPACE would
// still let it delete. An alarm goes through etcd's log, so it holds at all members, and after a restart.
type fence struct{ side }

func (f fence) alarm(ctx context.Context, action pb.AlarmRequest_AlarmAction) (*pb.AlarmResponse, error) {
	response := new(pb.AlarmResponse)
	request := &pb.AlarmRequest{Action: action, MemberID: fenceOwner, Alarm: pb.AlarmType_CORRUPT}
	return response, f.ask(ctx, pb.Maintenance_Alarm_FullMethodName, request, response)
}

// raise fences etcd.
func (f fence) raise(ctx context.Context) error {
	if _, err := f.alarm(ctx, pb.AlarmRequest_ACTIVATE); err != nil {
		return fmt.Errorf("raise the fence: %w", err)
	}
	return nil
}

// lift lets etcd take writes again after a failure, and returns that failure with what has happened.
func (f fence) lift(ctx context.Context, failure error) error {
	if _, err := f.alarm(context.WithoutCancel(ctx), pb.AlarmRequest_DEACTIVATE); err != nil {
		return fmt.Errorf("%w; %w", failure, errFenceStands)
	}
	return fmt.Errorf("%w; %w", failure, errFenceLifted)
}

// stands reports whether etcd is fenced.
func (f fence) stands(ctx context.Context) (bool, error) {
	response, err := f.alarm(ctx, pb.AlarmRequest_GET)
	return slices.ContainsFunc(response.GetAlarms(), func(a *pb.AlarmMember) bool { return a.GetMemberID() == fenceOwner }), err
}
