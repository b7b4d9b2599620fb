/*
 * cgroup.h - the CPU and memory limits of this process's control group.
 */
#ifndef SYSTEM_OS_PROCESS_CGROUP_H
#define SYSTEM_OS_PROCESS_CGROUP_H

#include "base/base.h"

/* UINT64_MAX means no limit. */
struct cgroup_limits {
    uint64_t memory_bytes;
    uint64_t cores;      /* the CPU quota, rounded up */
    uint64_t millicores; /* the same in thousandths */
};

/*
 * Return the lowest limits of a group and its ancestors, for cgroup v1 or v2.
 * `membership` names a file in the format of /proc/self/cgroup, and `mount` a
 * directory laid out like /sys/fs/cgroup. Missing files impose no limit.
 */
struct cgroup_limits cgroup_read(const char *membership, const char *mount);

#endif
