#include "redis/command/acl/category.h"

#include "redis/command/acl/user.h"

const char *const category_names[CATEGORY_COUNT] = {
    "keyspace",  "read",     "write",     "set",        "sortedset",
    "list",      "hash",     "string",    "bitmap",     "hyperloglog",
    "geo",       "stream",   "pubsub",    "admin",      "fast",
    "slow",      "blocking", "dangerous", "connection", "transaction",
    "scripting", "json",     "bloom",     "search",
};

const char *
category_find(struct bytes name)
{
    size_t i;

    for (i = 0; i < CATEGORY_COUNT; i++)
        if (bytes_is_nocase(name, category_names[i])) return category_names[i];
    return NULL;
}

bool
category_includes(const char *category, const struct cmd_spec *spec)
{
    struct bytes rest = bytes_str(spec->acl != NULL ? spec->acl : ""), word;

    while (ascii_next_word(&rest, &word))
        if (bytes_equal(word, bytes_str(category))) return true;
    return false;
}
