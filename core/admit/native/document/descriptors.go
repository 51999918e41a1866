package document

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// MaxDescriptors lets a rule and its version for a rollback fit into one request, with their descriptors in base64.
const MaxDescriptors = 320 << 10

// maxFullName limits a name with those of its package and its outer messages. The library spells out each full name.
const maxFullName = 1024

// findMessage returns a type of message from a FileDescriptorSet. It uses none of the types that the program has itself.
func findMessage(descriptors []byte, name string) (*messageType, error) {
	if len(descriptors) > MaxDescriptors {
		return nil, fmt.Errorf("descriptors: they have more than %d KiB: leave out source info and unused files", MaxDescriptors>>10)
	}
	var set descriptorpb.FileDescriptorSet
	err := proto.UnmarshalOptions{RecursionLimit: schema.MaxDepth, Resolver: new(protoregistry.Types)}.Unmarshal(descriptors, &set)
	if err != nil || len(set.File) == 0 {
		return nil, errors.New("descriptors: this is no descriptor set: make one with 'protoc --include_imports -o FILE'")
	}
	if longestName(set.ProtoReflect()) > maxFullName {
		return nil, fmt.Errorf("descriptors: a full name has more than %d bytes", maxFullName)
	}
	files, err := link(&set)
	switch {
	case err != nil && strings.Contains(err.Error(), "could not resolve import"):
		return nil, fmt.Errorf("descriptors: %w: give protoc the flag --include_imports", protobufError(err))
	case err != nil:
		return nil, fmt.Errorf("descriptors: %w", protobufError(err))
	}
	types := dynamicpb.NewTypes(files)
	message, err := types.FindMessageByName(protoreflect.FullName(name))
	if err != nil {
		return nil, fmt.Errorf("message_type: the descriptors have no message %.100q; they have %.200s", name, messageNames(&set))
	}
	return &messageType{message, types}, nil
}

// editions lists those of Protobuf that a file may have. The library can end the process at another one.
var editions = []descriptorpb.Edition{descriptorpb.Edition_EDITION_2023, descriptorpb.Edition_EDITION_2024}

// link checks the files of a set, and resolves their names.
func link(set *descriptorpb.FileDescriptorSet) (_ *protoregistry.Files, err error) {
	for _, file := range set.File {
		if file.GetSyntax() == "editions" && !slices.Contains(editions, file.GetEdition()) {
			return nil, fmt.Errorf("the edition of %.100q is not one of %v", file.GetName(), editions)
		}
	}
	defer func() {
		if p := recover(); p != nil { // the library expects what a compiler has made
			err = fmt.Errorf("they are not valid: %v", p)
		}
	}()
	return protodesc.NewFiles(set)
}

// longestName returns the bytes of the longest full name in a part of a descriptor set.
func longestName(part protoreflect.Message) (longest int) {
	for field, value := range part.Range {
		for i := 0; field.IsList() && field.Message() != nil && i < value.List().Len(); i++ {
			longest = max(longest, longestName(value.List().Get(i).Message()))
		}
	}
	switch part := part.Interface().(type) {
	case *descriptorpb.FileDescriptorProto:
		return len(part.GetPackage()) + longest
	case interface{ GetName() string }:
		return 1 + len(part.GetName()) + longest
	}
	return longest
}

// messageNames lists the messages of a set. It begins with the last file, because the imported ones come first.
func messageNames(set *descriptorpb.FileDescriptorSet) string {
	var names []string
	for _, file := range slices.Backward(set.File) {
		for _, message := range file.MessageType {
			names = append(names, strings.TrimPrefix(file.GetPackage()+"."+message.GetName(), "."))
		}
	}
	return fmt.Sprint(names)
}

// protobufError removes the library's prefix, whose blank differs between builds of a program.
func protobufError(err error) error {
	return errors.New(strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:")))
}

// Message returns the descriptor of the message type of the format protobuf.
func (f Format) Message() (protoreflect.MessageDescriptor, error) {
	found, err := findMessage(f.Descriptors, f.MessageType)
	if err != nil {
		return nil, err
	}
	return found.message.Descriptor(), nil
}
