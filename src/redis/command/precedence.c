#include "redis/command/precedence.h"

#include "redis/command/txn/packed.h"

/* clang-format off */
static const struct {
    const char *name;
    enum precedence precedence;
} by_name[] = {
    {"setnx", PRECEDENCE_LOCK}, {"restore", PRECEDENCE_DATA},
    {"sadd", PRECEDENCE_INDEX}, {"zadd", PRECEDENCE_INDEX},
    {"zincrby", PRECEDENCE_INDEX}, {"geoadd", PRECEDENCE_INDEX},
    {"lpush", PRECEDENCE_PUSH}, {"rpush", PRECEDENCE_PUSH}, {"linsert", PRECEDENCE_PUSH},
    {"lpushx", PRECEDENCE_PUSH}, {"rpushx", PRECEDENCE_PUSH}, {"xadd", PRECEDENCE_PUSH},
    {"del", PRECEDENCE_UNLOCK}, {"unlink", PRECEDENCE_UNLOCK},
    {"delifeq", PRECEDENCE_UNLOCK}, {"delex", PRECEDENCE_UNLOCK},
};
/* clang-format on */

static const char *const data_groups[] = {"string", "bitmap", "hyperloglog",
                                          "hash", "json"};

enum precedence
precedence_of_row(const struct cmd_spec *row)
{
    if (row->flags & CMD_NESTS) return PRECEDENCE_UNLOCK;
    if (!(row->flags & CMD_WRITE)) return PRECEDENCE_OTHER;
    if (row->run == packed_run) return PRECEDENCE_EXEC;
    for (size_t i = 0; i < ARRAY_LEN(by_name); i++) {
        if (strcmp(row->name, by_name[i].name) == 0)
            return by_name[i].precedence;
    }
    for (size_t i = 0; i < ARRAY_LEN(data_groups); i++) {
        if (strcmp(row->group, data_groups[i]) == 0) return PRECEDENCE_DATA;
    }
    return PRECEDENCE_OTHER;
}

/* IFEQ and the like exclude NX, and their operand can be any word. */
enum precedence
precedence_of_set(const struct bytes *args, uint32_t count)
{
    for (uint32_t i = 3; i < count && args[i].size > 0; i++) {
        char first = (char)(args[i].data[0] | 0x20);

        if (first == 'i') break;
        if (first == 'n' && bytes_is_nocase(args[i], "nx"))
            return PRECEDENCE_LOCK;
    }
    return PRECEDENCE_DATA;
}
