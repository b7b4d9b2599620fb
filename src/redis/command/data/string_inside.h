/*
 * string_inside.h - what the files of the string family share.
 */
#ifndef REDIS_COMMAND_DATA_STRING_INSIDE_H
#define REDIS_COMMAND_DATA_STRING_INSIDE_H

#include "redis/command/command.h"

/* Stores a string; an EXPIRE_AT in the past deletes the key instead. False
 * and -OOM without memory. */
bool string_put(struct cmd_call *call, const struct store_key *key,
                struct bytes value, enum store_expire expire,
                int64_t expire_ms);
/* Takes reply bytes start .. end back: an error follows them. */
void string_drop_reply(struct reply *reply, size_t start, size_t end);

/* ---- IFEQ, IFNE, IFDEQ and IFDNE: string_condition.c ---- */

enum string_test {
    STRING_NO_TEST,
    STRING_IF_EQUAL,
    STRING_IF_OTHER,
    STRING_IF_DIGEST,
    STRING_IF_OTHER_DIGEST,
};

struct string_condition {
    enum string_test test;
    struct bytes operand;
};

enum string_test string_test_of(struct bytes word);
/* Test an object, or NULL for an absent key. Return false after replying with
 * an error. */
bool string_passes(struct cmd_call *call, struct string_condition condition,
                   const struct object *object, bool *passes);

void string_increx(struct cmd_call *call);

/* ---- handlers in string_edit.c ---- */
void string_incr(struct cmd_call *call);
void string_decr(struct cmd_call *call);
void string_incrby(struct cmd_call *call);
void string_decrby(struct cmd_call *call);
void string_incrbyfloat(struct cmd_call *call);
void string_append(struct cmd_call *call);
void string_setrange(struct cmd_call *call);
void string_getrange(struct cmd_call *call);
void string_strlen(struct cmd_call *call);

#endif
