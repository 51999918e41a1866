package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// The actions that are no method of etcd's API.
const (
	expire     = "expire"      // runs a transaction with the lease shortLease, and lets that end
	stopMember = "restart"     // stops a member, and starts it with the newest program
	killMember = "crash"       // the same with SIGKILL
	killAll    = "crash-all"   // the same for all members, and for etcd
	raiseLevel = "raise-level" // raises the feature level, once no member runs the release
)

const (
	watchMethod = "Watch.Watch"
	shortLease  = 99
	bigPrefix   = "bytes:" // the value "bytes:N" stands for N bytes
)

// step is one action of a client or an operator.
type step struct {
	revision int64 // of the store before the step
	member   int   // of Grove
	user     string
	action   string // such as KV.Range
	request  proto.Message
}

func (s step) String() string {
	return strings.TrimSpace(fmt.Sprintf("%d n%d %s %s %s", s.revision, s.member, s.user, s.action, text(s.request)))
}

func text(m proto.Message) string {
	if m == nil {
		return ""
	}
	return strings.ReplaceAll(prototext.MarshalOptions{}.Format(m), "  ", " ") // the library doubles blanks at random
}

// method returns the method of an action, or nil.
func method(action string) protoreflect.MethodDescriptor {
	if action == expire {
		action = "KV.Txn"
	}
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName("etcdserverpb." + action))
	m, _ := found.(protoreflect.MethodDescriptor)
	return m
}

func newMessage(d protoreflect.MessageDescriptor) proto.Message {
	kind, _ := protoregistry.GlobalTypes.FindMessageByName(d.FullName()) // the registry that has the method has its types
	return kind.New().Interface()
}

// readSteps reads a file with one step in each line.
func readSteps(file string) (steps []step, err error) {
	content, err := os.ReadFile(file)
	for line := range strings.Lines(string(content)) {
		var s step
		if _, err = fmt.Sscanf(line, "%d n%d %s %s", &s.revision, &s.member, &s.user, &s.action); err == nil && method(s.action) != nil {
			_, request, _ := strings.Cut(line, s.action)
			s.request = newMessage(method(s.action).Input())
			err = prototext.Unmarshal([]byte(request), s.request)
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", file, len(steps)+1, err)
		}
		steps = append(steps, s)
	}
	return steps, err
}

// replay returns a source of the given steps. Their revisions keep the distance to the newest, so that steps can be left out.
func replay(steps []step) func(state) (step, bool) {
	return func(now state) (step, bool) {
		if len(steps) == 0 {
			return step{}, false
		}
		s := steps[0]
		steps = steps[1:]
		s.request = rewrite(s.request, func(name string, value any) any {
			if revision, ok := value.(int64); ok && revision > 0 && strings.HasSuffix(name, "revision") {
				return max(1, revision-s.revision+now.revision)
			}
			return value
		})
		return s, true
	}
}

// inflate returns a request with its large values.
func inflate(request proto.Message) proto.Message {
	return rewrite(request, func(name string, value any) any {
		if data, ok := value.([]byte); ok && name == "value" && bytes.HasPrefix(data, []byte(bigPrefix)) {
			size, _ := strconv.Atoi(string(data[len(bigPrefix):]))
			return bytes.Repeat([]byte{'x'}, size)
		}
		return value
	})
}

// rewrite returns a copy of a message in which change has replaced each single value that is set, at any depth.
func rewrite(m proto.Message, change func(name string, value any) any) proto.Message {
	if m == nil {
		return nil
	}
	m = proto.Clone(m)
	visit(m.ProtoReflect(), func(m protoreflect.Message) {
		for field, value := range m.Range {
			if field.Message() == nil && !field.IsList() {
				m.Set(field, protoreflect.ValueOf(change(string(field.Name()), value.Interface())))
			}
		}
	})
	return m
}

// visit calls a function for a message, and then for each one inside of it.
func visit(m protoreflect.Message, f func(protoreflect.Message)) {
	f(m)
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch field := fields.Get(i); {
		case field.Message() == nil || !m.Has(field):
		case field.IsList():
			for j := range m.Get(field).List().Len() {
				visit(m.Get(field).List().Get(j).Message(), f)
			}
		default:
			visit(m.Get(field).Message(), f)
		}
	}
}
