//go:build linux && (amd64 || arm64)

package confine

import (
	"runtime"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The offsets in struct seccomp_data. Each argument has 8 bytes, of which the low half comes first.
const (
	numberOffset = 0
	archOffset   = 4
	argsOffset   = 16
)

// firstForeignCall is the lowest number of a system call of the x32 ABI.
const firstForeignCall = 0x40000000

type instructions = []unix.SockFilter

// filterSystemCalls closes the ways around Landlock for the calling thread. Each error makes a program fall back as on a
// kernel without the feature.
func filterSystemCalls() error {
	arch := map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}[runtime.GOARCH]
	program := slices.Concat(
		// Another ABI has other numbers.
		instructions{load(archOffset), jump(unix.BPF_JEQ, arch, 1, 0), fail(unix.ENOSYS)},
		instructions{load(numberOffset), jump(unix.BPF_JGE, firstForeignCall, 0, 1), fail(unix.ENOSYS)},
		// These calls can connect to a TCP port without Landlock's check.
		refuse(unix.SYS_SOCKET, 2, unix.BPF_JEQ, unix.IPPROTO_MPTCP, unix.EPROTONOSUPPORT),
		refuse(unix.SYS_SOCKET, 2, unix.BPF_JEQ, unix.IPPROTO_SMC, unix.EPROTONOSUPPORT),
		refuse(unix.SYS_SOCKET, 0, unix.BPF_JEQ, unix.AF_SMC, unix.EAFNOSUPPORT),
		refuse(unix.SYS_SENDTO, 3, unix.BPF_JSET, unix.MSG_FASTOPEN, unix.EOPNOTSUPP),
		refuse(unix.SYS_SENDMSG, 2, unix.BPF_JSET, unix.MSG_FASTOPEN, unix.EOPNOTSUPP),
		refuse(unix.SYS_SENDMMSG, 3, unix.BPF_JSET, unix.MSG_FASTOPEN, unix.EOPNOTSUPP),
		refuse(unix.SYS_IO_URING_SETUP, 0, unix.BPF_JGE, 0, unix.ENOSYS),
		// A limit on the CPU time of another process would make the kernel kill it.
		refuse(unix.SYS_PRLIMIT64, 0, unix.BPF_JGT, 0, unix.EPERM),
		instructions{{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW}},
	)
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&filter)))
	if errno != 0 {
		return errno
	}
	return nil
}

// refuse makes a system call fail if the comparison of one of its arguments with a value is true.
func refuse(call, argument uint32, comparison uint16, value uint32, errno unix.Errno) instructions {
	return instructions{
		load(numberOffset), jump(unix.BPF_JEQ, call, 0, 3),
		load(argsOffset + 8*argument), jump(comparison, value, 0, 1),
		fail(errno),
	}
}

func load(offset uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
}

func jump(comparison uint16, value uint32, skipIfTrue, skipIfFalse uint8) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_JMP | comparison | unix.BPF_K, K: value, Jt: skipIfTrue, Jf: skipIfFalse}
}

func fail(errno unix.Errno) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(errno)}
}
