/*
 * edit.h - queue one transaction that changes a collection in place.
 */
#ifndef CTL_MIGRATE_EDIT_H
#define CTL_MIGRATE_EDIT_H

#include "base/number.h"
#include "ctl/migrate/pipeline.h"
#include "ctl/migrate/shadow.h"

/* The tag of all its commands but the EXEC. */
enum { EDIT_QUEUED = INT32_MAX };

struct edit {
    struct pipeline *server;
    struct key_name key;
    size_t commands_at, steps_at; /* where it starts in the pipeline */
    bool is_open;                 /* else commands are ignored */
};

#define EDIT(edit, command, ...)                                               \
    edit_add(edit, PIPELINE_WORDS(bytes_str(command), (edit)->key.name,        \
                                  __VA_ARGS__))
/* The text lasts until the end of the enclosing block. */
#define EDIT_INT(number) edit_int((char[NUMBER_INT_ROOM]){0}, (int64_t)(number))

static inline struct bytes
edit_int(char room[NUMBER_INT_ROOM], int64_t number)
{
    return bytes_of(room, number_format_int(room, number));
}

struct edit edit_begin(struct pipeline *server, struct key_name key);
/* Cancels an edit that grows too large. */
void edit_add(struct edit *edit, const struct bytes *words, uint32_t count);
/* Take an open edit's commands out of the pipeline. */
void edit_cancel(struct edit *edit);
/* Set the expiry time, and queue the EXEC with this tag. Return false if the
 * edit is cancelled, as it is when a copy of `result` would be smaller. */
bool edit_end(struct edit *edit, const struct shadow *result, int64_t expire_ms,
              uint32_t tag);
/* Judge the reply to the EXEC, which may be NULL. */
bool edit_has_worked(const redisReply *reply, const struct shadow *result);

#endif
