/*
 * stubs.h - values that only some owners keep.
 *
 * The store must be in a ring, and the slot locked.
 */
#ifndef STORAGE_STORE_STUBS_H
#define STORAGE_STORE_STUBS_H

#include "storage/store/replicate.h"

/* Names a string's bytes. They never change, even if its expiry does. */
struct value_id {
    uint64_t hash;
    struct stamp stamp;
    uint32_t slot;
};

struct lean_value {
    struct value_id id;
    uint32_t bytes;
    uint32_t copies; /* owners that keep it; 0: all */
    bool is_stub;
};

struct stub_scan {
    uint32_t rank;  /* of this node among the slot's owners, from 0 */
    uint32_t least; /* bytes of a value that a stub may replace */
    int64_t wall_ms;
    /* It must not change the store. */
    void (*visit)(void *context, const struct lean_value *value);
    void *context;
};

/* The checksum of the value that a stub's record stands for. */
static inline uint32_t
stub_check(const struct record *record)
{
    return (uint32_t)bytes_little(record->value.data + 4, 4);
}

/* Return false while the store writes a commit log or a snapshot. It then
 * replaces no value. */
bool stubs_are_allowed(const struct store *store);
uint32_t stubs_in_slot(const struct store *store, uint32_t slot);

/* Visit the stubs whose values this rank keeps, and the cold values that it
 * does not. One call covers one hash table, and advances *cursor; 0 starts and
 * ends the slot. Return the number of entries in that table. */
uint32_t stubs_scan(struct store *store, uint32_t slot, uint64_t *cursor,
                    const struct stub_scan *scan);
/* Return false unless the key is live, and a stub or a value that other owners
 * may have replaced by one. */
bool stubs_describe(struct store *store, const struct store_key *key,
                    int64_t wall_ms, struct lean_value *out);

enum value_state {
    VALUE_NO_KEY,
    VALUE_OTHER, /* the key has another version, or cannot be loaded */
    VALUE_STUB,
    VALUE_HERE,
};

/* Unless `value` is NULL, load the bytes. They are borrowed from the store. */
enum value_state stubs_find(struct store *store, struct value_id id,
                            struct bytes *value);

/* These return false if the key is not in the required state. */

/* Replace the value by a stub. */
bool stubs_thin(struct store *store, struct value_id id);
/* Replace the stub by its value, if the checksum matches. */
bool stubs_fill(struct store *store, struct value_id id, struct bytes value);
/* Replace the stub by a tombstone with the same stamp, so that any concurrent
 * write outranks it. */
bool stubs_lose(struct store *store, struct value_id id);

#endif
