package maintenance

import (
	"context"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// alarmWait is how long Defragment and a disarm wait for an alarm to end. etcdctl gives up after 5 seconds.
	alarmWait = 4 * time.Second
	alarmPoll = 50 * time.Millisecond
)

// alarm is one of this member. It is not stored: it lasts as long as its reason.
type alarm struct {
	*pb.AlarmMember
	reason string
}

func (f *Facts) alarms() (list []alarm) {
	add := func(kind pb.AlarmType, reason string) {
		list = append(list, alarm{&pb.AlarmMember{MemberID: cluster.ID(f.NodeID), Alarm: kind}, reason})
	}
	if reason := f.Shortage(); reason != "" {
		add(pb.AlarmType_NOSPACE, reason)
	} else if strings.HasSuffix(f.Why, sdk.Paused) {
		add(pb.AlarmType_NOSPACE, f.Why)
	}
	if f.Measures.Differs {
		add(pb.AlarmType_CORRUPT, f.Why)
	}
	return list
}

// alarms returns those of a kind, or all for NONE.
func (s *Service) alarms(ctx context.Context, kind pb.AlarmType) ([]alarm, error) {
	f, err := s.Facts(ctx)
	return slices.DeleteFunc(f.alarms(), func(a alarm) bool { return kind != pb.AlarmType_NONE && a.Alarm != kind }), err
}

// awaitEnd waits a moment until there is no alarm of a kind, and returns those that are left.
func (s *Service) awaitEnd(ctx context.Context, kind pb.AlarmType) ([]alarm, error) {
	for end := time.Now().Add(alarmWait); ; {
		left, err := s.alarms(ctx, kind)
		if err != nil || len(left) == 0 || !time.Now().Before(end) {
			return left, err
		}
		select {
		case <-time.After(alarmPoll):
		case <-ctx.Done():
			return nil, store.Failure(ctx.Err())
		}
	}
}

// Alarm implements pb.MaintenanceServer. A disarm fails while the reason of the alarm lasts.
func (s *Service) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	listed, err := s.alarms(ctx, r.GetAlarm())
	switch {
	case err != nil:
		return nil, err
	case r.GetAction() == pb.AlarmRequest_GET:
	case r.GetAlarm() == pb.AlarmType_NONE:
		listed = nil
	case r.GetAction() == pb.AlarmRequest_DEACTIVATE:
		if left, err := s.awaitEnd(ctx, r.GetAlarm()); err != nil {
			return nil, err
		} else if len(left) > 0 {
			return nil, status.Errorf(codes.FailedPrecondition, "etcdserver: the alarm %s ends only with its cause: %s", r.GetAlarm(), left[0].reason)
		}
	default:
		return nil, status.Error(codes.Unimplemented, "etcdserver: only the server raises alarms")
	}
	response := &pb.AlarmResponse{Header: s.header()}
	for _, a := range listed {
		response.Alarms = append(response.Alarms, a.AlarmMember)
	}
	return response, nil
}

// Defragment implements pb.MaintenanceServer. The server frees the space of compacted revisions by itself, so a full
// store only waits a moment for that.
func (s *Service) Defragment(ctx context.Context, _ *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	if _, err := s.awaitEnd(ctx, pb.AlarmType_NOSPACE); err != nil {
		return nil, err
	}
	return &pb.DefragmentResponse{Header: s.header()}, nil
}
