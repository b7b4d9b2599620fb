#include "support/case.h"
#include "system/os/process/cgroup.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

struct mock_file {
    const char *path, *text;
};

static int
remove_entry(const char *path, const struct stat *status, int type,
             struct FTW *walk)
{
    (void)status;
    (void)type;
    (void)walk;
    return remove(path);
}

/* "self" stands for /proc/self/cgroup; the rest is below the mount point. */
static struct cgroup_limits
expect_limits(const struct mock_file *files, size_t count,
              uint64_t memory_bytes, uint64_t cores)
{
    char root[] = "/tmp/kula-cgroup-XXXXXX", path[256];
    struct cgroup_limits limits;

    cr_assert(mkdtemp(root) != NULL);
    for (size_t i = 0; i < count; i++) {
        FILE *file;

        (void)snprintf(path, sizeof(path), "%s/%s", root, files[i].path);
        for (char *at = path + sizeof(root); (at = strchr(at, '/')) != NULL;) {
            *at = '\0';
            (void)mkdir(path, 0700);
            *at++ = '/';
        }
        file = fopen(path, "w");
        cr_assert(file != NULL && fputs(files[i].text, file) >= 0 &&
                  fclose(file) == 0);
    }
    (void)snprintf(path, sizeof(path), "%s/self", root);
    limits = cgroup_read(path, root);
    cr_expect(eq(u64, limits.memory_bytes, memory_bytes));
    cr_expect(eq(u64, limits.cores, cores));
    cr_expect(nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
    return limits;
}

CASE(cgroup, memory_high_and_a_fractional_quota_count)
{
    static const struct mock_file files[] = {
        {"self", "0::/\n"},
        {"memory.max", "9000\n"},
        {"memory.high", "7000\n"},
        {"cpu.max", "150000 100000\n"},
    };

    cr_expect(expect_limits(files, ARRAY_LEN(files), 7000, 2).millicores ==
              1500);
}

CASE(cgroup, the_lowest_ancestor_wins)
{
    static const struct mock_file files[] = {
        {"self", "0::/a/b:c\n"},        {"a/b:c/memory.max", "5000\n"},
        {"a/memory.high", "8000\n"},    {"a/b:c/cpu.max", "400000 100000\n"},
        {"a/cpu.max", "1000 100000\n"}, {"other/memory.max", "1\n"},
    };

    expect_limits(files, ARRAY_LEN(files), 5000, 1);
}

CASE(cgroup, version_1_with_the_hosts_path)
{
    static const struct mock_file files[] = {
        {"self", "5:memory:/docker/x\n4:cpu,cpuacct:/docker/x\n0::/\n"},
        {"memory/memory.limit_in_bytes", "6000\n"},
        {"cpu,cpuacct/cpu.cfs_quota_us", "150000\n"},
        {"cpu,cpuacct/cpu.cfs_period_us", "50000\n"},
    };

    expect_limits(files, ARRAY_LEN(files), 6000, 3);
}

CASE(cgroup, version_1_with_a_limit_on_a_hidden_parent)
{
    static const struct mock_file files[] = {
        {"self", "5:memory:/ecs/task/x\n"},
        {"memory/memory.limit_in_bytes", "9223372036854771712\n"},
        {"memory/memory.stat", "cache 1\nhierarchical_memory_limit 6000\n"
                               "hierarchical_memsw_limit 9000\ntotal_rss 2\n"},
    };

    expect_limits(files, ARRAY_LEN(files), 6000, UINT64_MAX);
}

CASE(cgroup, max_and_malformed_files_are_no_limit)
{
    static const struct mock_file files[] = {
        {"self", "junk\n\n1:cpu:/\n0::/a\n"},
        {"memory.high", "max\n"},
        {"memory.max", "\n"},
        {"memory.stat", "anon 1\nfile 2\n"},
        {"a/memory.stat", "cache 1\nhierarchical_memory_limit"},
        {"cpu.max", "max 100000\n"},
        {"a/cpu.max", "100 0\n"},
        {"cpu/cpu.cfs_quota_us", "-1\n"},
        {"cpu/cpu.cfs_period_us", "100000\n"},
    };

    expect_limits(files, ARRAY_LEN(files), UINT64_MAX, UINT64_MAX);
}
