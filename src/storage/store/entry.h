/*
 * entry.h - add, replace and remove the entries of a locked slot.
 *
 * Every change to a table goes through these functions. They keep the digest,
 * counts, heat and expiry bounds consistent. A function that fails for lack of
 * memory changes nothing. Replacing or removing an indirect object frees its
 * collection, unless the new object points to the same one.
 */
#ifndef STORAGE_STORE_ENTRY_H
#define STORAGE_STORE_ENTRY_H

#include "storage/store/state.h"

/* The parts of an object that follow its value. */
struct tail {
    struct bytes vector, siblings; /* borrowed */
    struct vector room;            /* storage for a computed vector */
};

/* The description of an object to be written. */
struct draft {
    enum object_form form;
    bool is_raw, is_text, is_tombstone;
    const struct bytes *parts; /* concatenated to form the value */
    uint32_t part_count;
    size_t value_bytes; /* the parts are cut or zero-padded to this size */
    int64_t expire_ms;  /* 0: none */
    struct stamp expire_stamp;
    bool has_expiry; /* also true for a stamped "no expiry" */
    struct stamp stamp;
    uint64_t place;          /* in the log, if this version is already there */
    const struct tail *tail; /* borrowed; may be NULL */
};

/* The checksum that owners compare. */
static inline uint32_t
entry_content_check(const struct object *object)
{
    return object_is_collection(object) ? 0 : object->check;
}

/* The entry's contribution to its slot's digest. */
uint64_t entry_digest(uint64_t hash, const struct object *object);

/* Add or replace the key's object; the draft may borrow from the old one.
 * Return NULL if memory runs out. Otherwise the caller must call entry_seal. */
struct object *entry_put(struct store *store, struct found *found,
                         const struct store_key *key,
                         const struct draft *draft);
/* Like entry_put for a draft whose only part is the string of `object`, the
 * live object or NULL. Avoids copying the value if the cell fits. Return the
 * new value, which the caller may modify until entry_seal. */
char *entry_edit(struct store *store, struct found *found,
                 const struct store_key *key, struct object *object,
                 const struct draft *draft);
/* Finish a write: compute the checksum, update the digest, tell the observer.
 */
void entry_seal(struct store *store, struct found *found,
                const struct store_key *key, struct object *object);
/* Add or replace the key's object with a validated image from the log. */
WARN_UNUSED int entry_put_image(struct store *store, struct found *found,
                                const struct store_key *key, struct bytes image,
                                bool is_tombstone);

/* Describe an object's tail in `room`. Return NULL if it has none. */
const struct tail *entry_tail(const struct object *object, struct tail *room);
/* Change only the expiry, and tell the observer. */
WARN_UNUSED int entry_put_expiry(struct store *store, struct found *found,
                                 const struct store_key *key, int64_t expire_ms,
                                 struct stamp stamp);
/* Rewrite an object with a field for its place in the log. Return the original
 * if memory runs out. */
struct object *entry_add_place(struct store *store, uint32_t slot,
                               struct object *object);
/* Store the same version in another encoding or location. The type,
 * checksum and digest do not change. Return NULL if memory runs out. */
struct object *entry_convert(struct store *store, struct found *found,
                             enum object_form form, struct bytes value);

/* Remove an entry and free its object. Does not tell the observer. */
void entry_drop(struct store *store, struct found *found, struct object *object,
                uint64_t hash, int64_t wall_ms);
/* The same without shrinking the table, for loops over its buckets. */
void entry_unlink(struct store *store, struct found *found,
                  struct object *object, uint64_t hash, int64_t wall_ms);
/* The same for an entry that its slot no longer counts (detached.h). */
void entry_release(struct store *store, uint32_t slot, struct table *table,
                   struct place place, uint64_t hash);

#endif
