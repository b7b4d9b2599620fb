/*
 * key_specs.h - where a command's keys are, and what is done to them: the key
 * specifications of COMMAND INFO.
 *
 * A row's key_first, key_last, key_step and key_spec describe a single range
 * of keys. Commands that need more are listed in key_specs.c.
 */
#ifndef REDIS_COMMAND_KEY_SPECS_H
#define REDIS_COMMAND_KEY_SPECS_H

#include "redis/command/command.h"

enum { KEY_SPECS_MAX = 3 };

enum key_search {
    KEYS_RANGE,   /* from `first` to `last` */
    KEYS_COUNTED, /* argument `first` is their number */
    KEYS_UNKNOWN, /* only the command's parser can tell */
};

struct key_spec {
    const char *flags; /* "RW access update" */
    int32_t first;     /* argument index */
    int32_t last;      /* relative to first; negative: from the end */
    enum key_search search;
    int32_t step;        /* 0 means 1 */
    int32_t limit;       /* 2: only the first half of the range are keys */
    const char *keyword; /* the range follows it; look from `first` on */
    const char *notes;   /* NULL: none */
};

/* How many the command has: 0 .. KEY_SPECS_MAX. */
uint32_t key_specs(const struct cmd_spec *spec,
                   struct key_spec out[KEY_SPECS_MAX]);
/* What this very call does to its key that is argument `at`. */
const char *key_spec_flags(const struct cmd_spec *spec,
                           const struct bytes *args, uint32_t arg_count,
                           uint32_t at);

#endif
