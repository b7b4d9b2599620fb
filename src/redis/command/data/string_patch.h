/*
 * string_patch.h - overwrite parts of a string.
 *
 * A large string becomes TYPE_BYTES, for which only the written bytes are
 * replicated and logged. A small one is rewritten whole.
 */
#ifndef REDIS_COMMAND_DATA_STRING_PATCH_H
#define REDIS_COMMAND_DATA_STRING_PATCH_H

#include "redis/command/command.h"

struct string_patch {
    struct bytes text; /* the current contents, including earlier writes */
    struct collection *collection;
    char *value;
    struct store_key key;
};

/* Pad the string with zeros to at least `size` bytes. `object` is the key's
 * readable string, or NULL, and is invalid afterwards. Return false after
 * replying with an error. */
bool string_patch_begin(struct cmd_call *call, const struct store_key *key,
                        const struct object *object, size_t size,
                        struct string_patch *patch);
/* The range must lie within the size given to string_patch_begin(). */
void string_patch_write(struct string_patch *patch, size_t offset,
                        struct bytes bytes);
void string_patch_end(struct cmd_call *call, struct string_patch *patch);

/* All three steps for a single write. */
bool string_patch_once(struct cmd_call *call, const struct store_key *key,
                       const struct object *object, size_t offset,
                       struct bytes bytes);

#endif
