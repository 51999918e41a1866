package blockfiles

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// The usual causes of damage.
var (
	ErrChecksum = errors.New("a checksum is wrong")
	ErrFormat   = errors.New("its content has another format")
	ErrNoKey    = errors.New("its key is not known")
)

// damageError is an error that also is disk.ErrDamaged.
type damageError struct{ error }

// Unwrap returns the cause.
func (e damageError) Unwrap() error { return e.error }

// Is reports whether the target is disk.ErrDamaged.
func (damageError) Is(target error) bool { return target == disk.ErrDamaged }

// Damagef formats an error that is disk.ErrDamaged.
func Damagef(format string, args ...any) error { return damageError{fmt.Errorf(format, args...)} }

// Damaged returns the damage of a file that cannot be read from an offset on.
func Damaged(path string, offset int64, cause error) error {
	if offset == 0 {
		return Damagef("%s cannot be read: %w", path, cause)
	}
	return Damagef("%s cannot be read from byte %d on: %w", path, offset, cause)
}

// ReadError returns damage if the error of a read means that data is gone. A lack of rights or descriptors does not.
func ReadError(path string, offset int64, err error) error {
	if errors.Is(err, io.EOF) {
		return Damaged(path, offset, io.ErrUnexpectedEOF)
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.EIO) {
		return Damaged(path, offset, err)
	}
	return err
}
