"""A fiber can resume on another thread, so a frame that yields must not hold
aarch64's thread pointer. See USES_THREAD_LOCAL in base/fiber.h."""

import re
import shutil

import pytest

from harness import TOP, run

COMPILER = "aarch64-linux-gnu-gcc"
THREAD_POINTER = "tpidr_el0"
CALLS = {
    "base/memory.c": "mem_free(p)",
    "redis/command/command.c": "cmd_run(p, n); n = cmd_execute(p, n)",
    "redis/command/env.c": "n = cmd_clock_read(p)",
    "cluster/replication/host/guard.c": "guard_take(p, n); guard_drop(p, n); "
    "guard_share(p, (struct sets_time){0}); guard_exclude(p)",
    "storage/store/slot.c": "store_lock_lazily(p, n)",
}
# `flatten` inlines all that link-time optimisation could.
PROBE = """#include "{source}"
#include "base/fiber.h"
__attribute__((flatten)) void frame_that_yields(void *p, int n)
{{
    for (;; fiber_yield(p)) {{ {calls}; }}
}}
"""


@pytest.mark.release
@pytest.mark.skipif(not shutil.which(COMPILER), reason=f"needs {COMPILER}")
@pytest.mark.parametrize("source", CALLS)
def test_inlining_keeps_the_thread_pointer_out_of_fibers(tmp_path, source):
    probe = tmp_path / "probe.c"
    probe.write_text(PROBE.format(source=source, calls=CALLS[source]))
    compiler = run(TOP / "deps/aarch64-cc", check=True).stdout.split()
    if "clang" in compiler[0]:  # its `flatten` inlines only the direct calls
        compiler += ["-mllvm", "-inline-threshold=10000"]
    done = run(*compiler, "-std=c23", "-O1", "-S", "-o-", "-D_GNU_SOURCE",
               "-I", TOP / "src", "-idirafter", "/usr/include", probe)
    assert done.returncode == 0, done.stderr
    code = done.stdout.lower()
    assert THREAD_POINTER in code
    frame = re.search(r"\nframe_that_yields:.*?\.size", code, re.S)[0]
    assert THREAD_POINTER not in frame
