/*
 *            cgroup v2                  cgroup v1
 *   memory   memory.max, memory.high    memory.limit_in_bytes
 *   CPU      cpu.max ("QUOTA PERIOD")   cpu.cfs_quota_us, cpu.cfs_period_us
 *
 * memory.high counts because the kernel throttles a group that exceeds it.
 * In v1, memory.stat has the limit of ancestors that a container cannot see.
 */
#include "system/os/process/cgroup.h"

#include "base/number.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define UNLIMITED UINT64_MAX

/* Read word 0 or 1 of a file, or with `key`, of the pair that begins with it.
 * Anything but a positive number is UNLIMITED. */
static uint64_t
read_limit(const char *group, const char *name, const char *key, int word)
{
    char path[PATH_MAX], words[2][64];
    int64_t number;
    FILE *file;
    int count;

    if (snprintf(path, sizeof(path), "%s/%s", group, name) >= PATH_MAX)
        return UNLIMITED;
    file = fopen(path, "re");
    if (file == NULL) return UNLIMITED;
    do {
        count = fscanf(file, "%63s %63s", words[0], words[1]);
    } while (count == 2 && key != NULL && strcmp(words[0], key) != 0);
    (void)fclose(file);
    if (count <= word || !number_parse_int(bytes_str(words[word]), &number))
        return UNLIMITED;
    return number > 0 ? (uint64_t)number : UNLIMITED;
}

static void
limit_cores(struct cgroup_limits *limits, uint64_t quota, uint64_t period)
{
    if (quota == UNLIMITED || period == UNLIMITED) return;
    limits->cores = min_u64(limits->cores, (quota + period - 1) / period);
    if (quota < UNLIMITED / 1000)
        limits->millicores =
            min_u64(limits->millicores, max_u64(quota * 1000 / period, 1));
}

static void
read_group(struct cgroup_limits *limits, const char *group)
{
    static const char *const memory[] = {"memory.max", "memory.high",
                                         "memory.limit_in_bytes"};
    size_t i;

    for (i = 0; i < ARRAY_LEN(memory); i++) {
        limits->memory_bytes = min_u64(limits->memory_bytes,
                                       read_limit(group, memory[i], NULL, 0));
    }
    limits->memory_bytes = min_u64(
        limits->memory_bytes,
        read_limit(group, "memory.stat", "hierarchical_memory_limit", 1));
    limit_cores(limits, read_limit(group, "cpu.max", NULL, 0),
                read_limit(group, "cpu.max", NULL, 1));
    limit_cores(limits, read_limit(group, "cpu.cfs_quota_us", NULL, 0),
                read_limit(group, "cpu.cfs_period_us", NULL, 0));
}

/* `line` is "ID:CONTROLLERS:PATH". A container may see the host's PATH while
 * its own group is mounted at the top, so the walk passes missing levels. */
static void
read_hierarchy(struct cgroup_limits *limits, const char *mount, char *line)
{
    char *path = line, *controllers, *slash, group[PATH_MAX];

    /* strcspn() stops at the terminator. */
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound) */
    line[strcspn(line, "\n")] = '\0';
    (void)strsep(&path, ":");
    controllers = strsep(&path, ":");
    if (path == NULL) return;
    /* Some systems list the pair in one order and mount it in the other. */
    if (strcmp(controllers, "cpuacct,cpu") == 0)
        controllers += strlen("cpuacct,");
    do {
        if (snprintf(group, sizeof(group), "%s/%s%s", mount, controllers,
                     path) < PATH_MAX)
            read_group(limits, group);
        slash = strrchr(path, '/');
        if (slash != NULL) *slash = '\0';
    } while (slash != NULL);
}

struct cgroup_limits
cgroup_read(const char *membership, const char *mount)
{
    struct cgroup_limits limits = {UNLIMITED, UNLIMITED, UNLIMITED};
    FILE *file = fopen(membership, "re");
    char line[PATH_MAX];

    if (file == NULL) return limits;
    while (fgets(line, sizeof(line), file) != NULL)
        read_hierarchy(&limits, mount, line);
    (void)fclose(file);
    return limits;
}
