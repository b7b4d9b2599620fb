/*
 * record.h - export a key with its value, given its hash.
 */
#ifndef SUPPORT_RECORD_H
#define SUPPORT_RECORD_H

#include "storage/store/replicate.h"

static inline bool
store_record_of(struct store *store, uint32_t slot, uint64_t hash,
                int64_t wall_ms, struct record *record)
{
    struct store_key key;

    if (!store_head_of(store, slot, hash, wall_ms, record)) return false;
    key = (struct store_key){
        .name = record->key, .hash = hash, .slot = slot, .db = record->db};
    return store_record(store, &key, wall_ms, record);
}

#endif
