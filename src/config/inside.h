/*
 * inside.h - what a struct settings is made of; private to config/.
 */
#ifndef CONFIG_INSIDE_H
#define CONFIG_INSIDE_H

#include "base/lock.h"
#include "config/renames.h"
#include "config/ring_file.h"
#include "config/table.h"
#include "config/value.h"

struct entry {
    _Atomic int64_t number;
    char *text;       /* owned, under the lock; NULL if not a text */
    bool is_set;      /* a file or the command line named it; under the lock */
    bool is_changed;  /* set after the start; under the lock */
    bool is_computed; /* derived from the machine, not asked for; likewise */
    /* These change only while the configuration loads. */
    bool is_from_file;      /* a file gave it a value other than the default */
    bool is_overridden;     /* and the command line replaced that */
    bool is_from_ring_file; /* a ring file has named it in this run; likewise */
};

struct settings {
    struct lock *lock; /* = &own_lock: taken through a const pointer too */
    struct lock own_lock;
    bool is_frozen;           /* set before threads start */
    _Atomic uint64_t version; /* see settings_version() */
    /* client-output-buffer-limit: hard, soft, seconds */
    _Atomic int64_t limits[OUTPUT_CLASSES][3];
    struct entry entries[SETTING_COUNT];
    struct renames renames;
    struct ring_file ring_file; /* as last loaded; under the lock */
    char ring_file_digest[RING_FILE_DIGEST_ROOM]; /* in force; likewise */
    bool is_ring_file_outdated; /* belongs to the thread that reloads */
    struct buf
        users; /* of each `user` line: its place and itself, each + NUL */
};

/* A copy of the present value; the caller deinits it. */
void settings_value(const struct settings *settings, enum setting id,
                    struct value *value);
/* Puts a value in place and takes its text. */
void settings_put(struct settings *settings, enum setting id,
                  struct value *value);
bool settings_is_changed(const struct settings *settings, enum setting id);
/* Return a trimmed line without the comment after a list of values. */
struct bytes settings_strip_comment(struct bytes line, char *scratch);
/* As settings_load, for a ring file's directives. */
uint32_t settings_load_private(struct settings *settings, const char *file_name,
                               struct bytes text, struct buf *problems);

#endif
