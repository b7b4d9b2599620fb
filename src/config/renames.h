/*
 * renames.h - the rename-command directives, in the order they were given.
 *
 * The list is complete before threads start, so it is read without a lock.
 */
#ifndef CONFIG_RENAMES_H
#define CONFIG_RENAMES_H

#include "config/settings.h"

enum { RENAMES_MAX = 512 };

struct rename {
    char *from, *to; /* owned, lower case; an empty `to` disables `from` */
    size_t from_size, to_size;
};

struct renames {
    struct rename *list;
    uint32_t count;
};

/* Return NULL on success, or the reason for refusing. */
const char *renames_add(struct settings *settings, struct bytes from,
                        struct bytes to);
void renames_deinit(struct renames *renames);
/* Borrowed from `settings`. NULL if no command is renamed. */
const struct renames *renames_of(const struct settings *settings);
/* Replace a name that a client sent with the command's built-in name. Return
 * false, leaving `name` alone, if it was disabled or renamed away. */
bool renames_resolve(const struct renames *renames, struct bytes *name);

#endif
