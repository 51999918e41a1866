package client

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// MaxHeaders limits the bytes of the headers of a call.
	MaxHeaders = 32 << 10
	// A client can send streamWindow bytes of a call before the server reads them. The connection's window holds nothing back.
	streamWindow     = 64 << 10
	connectionWindow = 16 << 20
	// gRPC does not say when it has sent a message of up to tinyMessage bytes. Its pool has no good size beyond pooledMessage.
	tinyMessage   = 1 << 10
	pooledMessage = 32 << 10
	// workers is the number of goroutines that wait for calls. A new one would spend a quarter of a read on growing its stack.
	workers = 128
)

// ServerOptions returns the options of a server whose services go through a [Registrar], and their largest MaxMessage.
func (all *Clients) ServerOptions(maxMessage int) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(codec{encoding.GetCodecV2(protocodec.Name)}), grpc.MaxRecvMsgSize(maxMessage),
		grpc.NumStreamWorkers(workers),
		grpc.MaxHeaderListSize(MaxHeaders), grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(connectionWindow),
		grpc.MaxConcurrentStreams(uint32(min(all.budget.ClientLimit()/callBytes, 1<<30))), // bounds tiny replies that are not read
	}
}

// Registrar registers services with a gRPC server, so that their messages count against the budget. It calls the
// interceptors itself, so the server must have none.
type Registrar struct {
	Server *grpc.Server
	Unary  grpc.UnaryServerInterceptor
	Stream grpc.StreamServerInterceptor

	MaxMessage int    // bytes of a request
	TooLarge   func() // is told of each request that is refused unread
}

// RegisterService implements grpc.ServiceRegistrar.
func (r Registrar) RegisterService(description *grpc.ServiceDesc, service any) {
	counted := *description
	counted.Methods, counted.Streams = nil, nil
	add := func(method grpc.StreamDesc, serve func(*stream) error) {
		method.Handler = func(_ any, raw grpc.ServerStream) error {
			ctx, call, err := Begin(raw.Context(), method.StreamName)
			if err != nil {
				return err
			}
			defer call.End()
			return serve(&stream{ServerStream: raw, ctx: ctx, call: call, method: &method, limits: &r})
		}
		counted.Streams = append(counted.Streams, method)
	}
	for _, method := range description.Methods {
		add(grpc.StreamDesc{StreamName: method.MethodName}, func(s *stream) error {
			reply, err := method.Handler(service, s.ctx, s.RecvMsg, r.Unary)
			if err != nil {
				return err
			}
			return s.SendMsg(reply)
		})
	}
	for _, method := range description.Streams {
		name := "/" + description.ServiceName + "/" + method.StreamName
		info := &grpc.StreamServerInfo{FullMethod: name, IsClientStream: method.ClientStreams, IsServerStream: true}
		add(method, func(s *stream) error { return r.Stream(service, s, info, method.Handler) })
	}
	r.Server.RegisterService(&counted, service)
}

// stream counts the messages of one call.
type stream struct {
	grpc.ServerStream
	ctx    context.Context
	call   *Call
	method *grpc.StreamDesc
	limits *Registrar
}

// transport is what gRPC's stream offers beyond its interface. Only so can a server learn the length of a message before the
// client may send all of it. With a release of gRPC that lacks these methods, a request counts from when it has arrived.
type transport interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

func (s *stream) Context() context.Context { return s.ctx }

func (s *stream) RecvMsg(message any) error {
	size, err := s.receive(message.(proto.Message))
	switch {
	case err != nil || s.method.ClientStreams:
		s.call.Forget()
		return err
	case s.method.ServerStreams:
		s.call.Forget()
		return s.call.Keep(size)
	}
	return s.call.Received(size)
}

// receive reads and decodes the next message, and returns its size.
func (s *stream) receive(message proto.Message) (size int, err error) {
	from, ok := grpc.ServerTransportStreamFromContext(s.ctx).(transport)
	if !ok || from.RecvCompress() != "" && from.RecvCompress() != encoding.Identity {
		err := s.ServerStream.RecvMsg(message)
		return proto.Size(message), err
	}
	var header [5]byte // a flag for compression, and the length
	if err := from.ReadMessageHeader(header[:]); err != nil {
		return 0, err
	}
	length := binary.BigEndian.Uint32(header[1:])
	if int64(length) > int64(s.limits.MaxMessage) {
		s.limits.TooLarge()
		return 0, status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", length, s.limits.MaxMessage)
	}
	size = int(length)
	data, err := from.Read(min(size, Small))
	defer func() { data.Free() }()
	if err == nil && size > Small {
		var rest mem.BufferSlice
		if err = s.call.Receive(s.ctx, size); err == nil {
			rest, err = from.Read(size - Small)
		}
		data = append(data, rest...)
	}
	if errors.Is(err, io.EOF) {
		return 0, status.Error(codes.Internal, io.ErrUnexpectedEOF.Error())
	} else if err != nil {
		return 0, err
	}
	if err := encoding.GetCodecV2(protocodec.Name).Unmarshal(data, message); err != nil {
		return 0, status.Errorf(codes.Internal, "grpc: failed to unmarshal the received message: %v", err)
	}
	return size, nil
}

func (s *stream) SendMsg(message any) error {
	if !s.method.ServerStreams {
		return s.send(message.(proto.Message))
	}
	return s.call.Send(func() error { return s.send(message.(proto.Message)) })
}

// send encodes a message into a buffer that counts until gRPC frees it.
func (s *stream) send(message proto.Message) error {
	size := proto.Size(message)
	if size <= tinyMessage {
		encoded, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(make([]byte, 0, size), message)
		if err != nil {
			return err
		}
		return s.ServerStream.SendMsg(mem.BufferSlice{mem.SliceBuffer(encoded)})
	}
	held, sent, err := s.call.takeReply(s.ctx, size, sdk.ForWork)
	if err != nil {
		return err
	}
	pool := countingPool{mem.NopBufferPool{}, sent}
	if size <= pooledMessage {
		pool.BufferPool = mem.DefaultBufferPool()
	}
	buffer := pool.Get(size)
	if _, err = (proto.MarshalOptions{UseCachedSize: true}).MarshalAppend((*buffer)[:0], message); err == nil {
		held.note(sdk.ForReply, size)
		err = s.ServerStream.SendMsg(mem.BufferSlice{mem.NewBuffer(buffer, pool)})
	}
	if err != nil || s.ctx.Err() != nil { // gRPC may forget the buffer of a stream that has ended
		sent()
	}
	return err
}

// countingPool calls a function when its one buffer comes back.
type countingPool struct {
	mem.BufferPool
	sent func()
}

func (p countingPool) Put(buffer *[]byte) {
	p.BufferPool.Put(buffer)
	p.sent()
}

// codec lets a message pass that is encoded already.
type codec struct{ encoding.CodecV2 }

func (c codec) Marshal(message any) (mem.BufferSlice, error) {
	if encoded, ok := message.(mem.BufferSlice); ok {
		return encoded, nil
	}
	return c.CodecV2.Marshal(message)
}
