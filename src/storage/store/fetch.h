/*
 * fetch.h - make a compressed or external value readable.
 */
#ifndef STORAGE_STORE_FETCH_H
#define STORAGE_STORE_FETCH_H

#include "storage/store/state.h"

/* Load and decompress the entry's value, which must not be readable yet. May
 * wait for the disk. Return NULL for a stub, a damaged value or lack of memory.
 */
struct object *fetch_object(struct store *store, struct found *found);
/* The same, but a compressed value stays so; see compression_copy(). */
struct object *fetch_to_read(struct store *store, struct found *found);
/* After fetch_object has failed, take the value from a record of the same
 * version. Return NULL if the record has another version or memory runs out. */
struct object *fetch_from_record(struct store *store, struct found *found,
                                 const struct record *record);

#endif
