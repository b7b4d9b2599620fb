/*
 * key_reader.h - read keys for indexes and scans, without waiting for the disk.
 *
 * A reader holds a few keys of database 0, by slot and hash. It visits each one
 * once its slot is free and its value has been read. That warms no key.
 */
#ifndef STORAGE_INDEX_KEY_READER_H
#define STORAGE_INDEX_KEY_READER_H

#include "storage/index/indexes.h"
#include "storage/query/schema.h"
#include "storage/store/state.h"

enum { READER_KEYS = 128, READER_LIST_MAX = 64 };

struct reader_key {
    uint64_t hash;
    struct cold_read *read; /* or NULL */
    uint16_t slot;
    uint8_t tries;
    bool is_counted; /* the caller's */
};

struct key_visit {
    const struct reader_key *key;
    /* NULL unless the key has one of the schema's prefixes, and its type. */
    const struct object *object;
    /* NULL without an object, or if its value is damaged or memory ran out. */
    struct collection *collection;
    bool is_damaged;
};

/* Runs under the slot's lock. Returns its cost. */
typedef uint32_t key_visitor(void *context, const struct key_visit *visit);

struct key_reader {
    struct store *store;
    const struct schema *schema;
    key_visitor *visit;
    void *context;
    uint32_t count;
    struct reader_key keys[READER_KEYS];
};

/* The reader must not be full. */
void key_reader_add(struct key_reader *reader, uint32_t slot, uint64_t hash,
                    bool is_counted);
/* Visit the keys that can be read. Return INDEX_DONE once none is left. */
enum index_progress key_reader_run(struct key_reader *reader, uint32_t *budget);
void key_reader_clear(struct key_reader *reader);

/* Return true if the entry is a document of the schema, expired or not. */
bool key_reader_is_document(const struct schema *schema,
                            const struct object *object);
/* Return the cost of document_read(). */
uint64_t key_reader_cost(const struct schema *schema,
                         const struct collection *collection);
/* Lock a slot, unless that would take long. */
WARN_UNUSED bool key_reader_lock(struct store *store, uint32_t slot,
                                 uint32_t *budget);
/* List the hashes of some documents of a locked slot, from the hash *from on.
 * Return their number. Advance *from, to 0 at the slot's
 * end. A key that stays in the slot is listed exactly once. */
uint32_t key_reader_list(const struct key_reader *reader, uint32_t slot,
                         uint64_t *from, uint64_t hashes[READER_LIST_MAX],
                         uint32_t *budget);

#endif
