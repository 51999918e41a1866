package copier

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// passwordHashes returns the hash of each user, which is empty for one without a password. etcd shows them only in its
// snapshot.
func (s side) passwordHashes(ctx context.Context) (map[string][]byte, error) {
	hashes := map[string][]byte{}
	return hashes, s.viewSnapshot(ctx, func(tx *bbolt.Tx) error {
		bucket := tx.Bucket([]byte("authUsers"))
		if bucket == nil {
			return errors.New("it has no users")
		}
		return bucket.ForEach(func(name, value []byte) error {
			user := new(authpb.User)
			err := proto.Unmarshal(value, user)
			if user.GetOptions().GetNoPassword() { // 'user passwd' can have stored a hash, which etcd never accepts
				user.Password = nil
			}
			if err == nil {
				hashes[string(name)] = user.GetPassword()
			}
			return err
		})
	})
}

// viewSnapshot reads etcd's snapshot, which is a bbolt file and its SHA-256 sum.
func (s side) viewSnapshot(ctx context.Context, read func(*bbolt.Tx) error) error {
	file, err := os.CreateTemp("", "grove-etcd-snapshot-")
	if err != nil {
		return err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil { // it has all keys, and must not outlast the process
		return err
	}
	if err := s.download(ctx, file); err != nil {
		return err
	}
	db, err := bbolt.Open(file.Name(), 0, &bbolt.Options{ReadOnly: true, OpenFile: func(string, int, os.FileMode) (*os.File, error) { return file, nil }})
	if err != nil {
		return err
	}
	defer db.Close()
	return db.View(read)
}

// download writes a snapshot to a file, and checks its sum. It gives up if a piece takes longer than a call may.
func (s side) download(ctx context.Context, file *os.File) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stalled := time.AfterFunc(callTimeout, cancel)
	defer stalled.Stop()
	stream, err := pb.NewMaintenanceClient(s.conn).Snapshot(ctx, &pb.SnapshotRequest{}, anySize)
	sum, last := sha256.New(), []byte(nil) // the last piece is the sum of the others
	for err == nil {
		var piece *pb.SnapshotResponse
		if piece, err = stream.Recv(); err == nil {
			_, err = io.MultiWriter(file, sum).Write(last)
			last = piece.GetBlob()
			stalled.Reset(callTimeout)
		}
	}
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case !bytes.Equal(sum.Sum(nil), last):
		return errors.New("it does not end with its sum")
	}
	return nil
}
