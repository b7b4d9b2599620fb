#include "redis/command/rank.h"

#include "redis/command/txn/packed.h"

/* clang-format off */
static const struct {
    const char *name;
    enum rank rank;
} by_name[] = {
    {"setnx", RANK_LOCK}, {"restore", RANK_DATA},
    {"sadd", RANK_INDEX}, {"zadd", RANK_INDEX},
    {"zincrby", RANK_INDEX}, {"geoadd", RANK_INDEX},
    {"lpush", RANK_PUSH}, {"rpush", RANK_PUSH}, {"linsert", RANK_PUSH},
    {"lpushx", RANK_PUSH}, {"rpushx", RANK_PUSH}, {"xadd", RANK_PUSH},
    {"del", RANK_UNLOCK}, {"unlink", RANK_UNLOCK},
    {"delifeq", RANK_UNLOCK}, {"delex", RANK_UNLOCK},
};
/* clang-format on */

static const char *const data_groups[] = {"string", "bitmap", "hyperloglog",
                                          "hash", "json"};

enum rank
rank_of_row(const struct cmd_spec *row)
{
    if (row->flags & CMD_NESTS) return RANK_UNLOCK;
    if (!(row->flags & CMD_WRITE)) return RANK_OTHER;
    if (row->run == packed_run) return RANK_EXEC;
    for (size_t i = 0; i < ARRAY_LEN(by_name); i++) {
        if (strcmp(row->name, by_name[i].name) == 0) return by_name[i].rank;
    }
    for (size_t i = 0; i < ARRAY_LEN(data_groups); i++) {
        if (strcmp(row->group, data_groups[i]) == 0) return RANK_DATA;
    }
    return RANK_OTHER;
}

/* IFEQ and the like exclude NX, and their operand can be any word. */
enum rank
rank_of_set(const struct bytes *args, uint32_t count)
{
    for (uint32_t i = 3; i < count && args[i].size > 0; i++) {
        char first = (char)(args[i].data[0] | 0x20);

        if (first == 'i') break;
        if (first == 'n' && bytes_is_nocase(args[i], "nx")) return RANK_LOCK;
    }
    return RANK_DATA;
}
