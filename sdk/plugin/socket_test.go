//go:build unix

package plugin

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// A later packet does not overwrite an earlier one, however the bytes arrive.
func TestPacketsCrossTheSocket(t *testing.T) {
	sent := []*pluginpb.Packet{
		{Frames: [][]byte{[]byte("one"), bytes.Repeat([]byte("x"), packetSize)}, More: true}, {}, {Frames: [][]byte{[]byte("two")}},
	}
	var wire bytes.Buffer
	s := newSocket(struct {
		io.Reader
		io.Writer
	}{iotest.HalfReader(&wire), &wire})
	for _, packet := range sent {
		if err := s.Send(packet); err != nil {
			t.Fatal(err)
		}
	}
	got := each(sent, func(*pluginpb.Packet) *pluginpb.Packet { packet, _ := s.Recv(); return packet })
	for i := range sent {
		if !proto.Equal(got[i], sent[i]) {
			t.Errorf("packet %d has changed", i)
		}
	}
}

func TestSocketRefusesWhatIsNoPacket(t *testing.T) {
	for wire, want := range map[string]string{
		"\x00\x40\x00\x01":         "packet of 4194305 bytes, more than 4194304",
		"\x00\x00\x00\x01\xff":     "decode packet",
		"\x00\x00\x00\x09\x0a\x00": errSocketEnded.Error(),
		"":                         errSocketEnded.Error(),
	} {
		_, err := newSocket(bytes.NewBufferString(wire)).Recv()
		if err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, io.EOF) {
			t.Errorf("%q gives %v, want %s", wire, err, want)
		}
	}
}

// offered returns the two ends of a socket, and what the host tells the plugin about it.
func offered(t *testing.T) (ours *net.UnixConn, theirs *os.File, inode string) {
	t.Helper()
	cmd := new(exec.Cmd)
	ours, theirs, err := offerSocket(cmd, socketVariable)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() })
	_, inode, _ = strings.Cut(cmd.Env[0], ":")
	return ours, theirs, inode
}

func TestPluginLeavesAnotherSocketAlone(t *testing.T) {
	_, _, inode := offered(t)
	_, other, otherInode := offered(t)
	fd, err := syscall.Dup(int(other.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	if inheritedSocket(fmt.Sprintf("%d:%s", fd, inode)) != nil {
		t.Fatal("the plugin takes a socket that the host has not named")
	}
	conn := inheritedSocket(fmt.Sprintf("%d:%s", fd, otherInode))
	if conn == nil {
		t.Fatal("the plugin does not take the socket that the host has named")
	}
	conn.Close()
}

// choosing is the stream of a plugin that has chosen the socket. Recv returns err at once, or a packet if err is nil.
type choosing struct {
	packets
	err error
}

func (choosing) Header() (metadata.MD, error)      { return metadata.Pairs(socketHeader, "1"), nil }
func (c choosing) Recv() (*pluginpb.Packet, error) { return &pluginpb.Packet{}, c.err }

// The plugin's end stays open here, as if a child of the plugin held it.
func TestSocketEndsWithTheErrorOfItsStream(t *testing.T) {
	for want, err := range map[string]error{"killed": errors.New("killed"), "sent a packet on the stream": nil} {
		ours, _, _ := offered(t)
		if _, got := followChoice(choosing{err: err}, ours).Recv(); got == nil || !strings.Contains(got.Error(), want) {
			t.Errorf("the socket ends with %v, want %s", got, want)
		}
	}
}
