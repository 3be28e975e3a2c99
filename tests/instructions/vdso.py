"""Lets programs that use rustix run under valgrind.

Valgrind removes the vDSO from a process, and from its `/proc/self/auxv`. But rustix first asks the
kernel with `prctl(PR_GET_AUXV)`, and crashes when it reads from the address that it gets there.
"""

import ctypes
import errno
import struct

PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, PR_GET_AUXV = 22, 38, 0x41555856
SECCOMP_MODE_FILTER, SECCOMP_RET_ERRNO, SECCOMP_RET_ALLOW = 2, 0x50000, 0x7FFF0000
BPF_LOAD, BPF_JUMP_IF_EQUAL, BPF_RETURN = 0x20, 0x15, 0x06
FIRST_ARGUMENT_OFFSET = 16


def hide_from_children() -> None:
    """Makes that call fail in this process and its children, as it does before Linux 6.4."""
    steps = [
        (BPF_LOAD, 0, 0, FIRST_ARGUMENT_OFFSET),
        (BPF_JUMP_IF_EQUAL, 0, 1, PR_GET_AUXV),
        (BPF_RETURN, 0, 0, SECCOMP_RET_ERRNO | errno.EINVAL),
        (BPF_RETURN, 0, 0, SECCOMP_RET_ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    prctl = ctypes.CDLL(None, use_errno=True).prctl
    if prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or prctl(
        PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program
    ):
        raise OSError(ctypes.get_errno(), "cannot install a seccomp filter")
