/*
 * collection_merge.h - merge where either side is a collection.
 *
 * The value with the later base wins whole. A winning map then absorbs what the
 * loser wrote concurrently (types/overlay.h). A string, a tombstone or another
 * type counts as a deletion of the map at its stamp. The key's slot is locked.
 */
#ifndef STORE_COLLECTION_MERGE_H
#define STORE_COLLECTION_MERGE_H

#include "store/replicate.h"
#include "types/overlay.h"

enum verdict {
    VERDICT_BY_STAMP,
    VERDICT_LOCAL,    /* the incoming base was written out of tenure */
    VERDICT_INCOMING, /* the local one was */
    VERDICT_DEFERRED, /* the incoming one is not taken now: STORE_PENDING */
    VERDICT_REVOKED,  /* the incoming one is void: the local value is restamped
                       */
};

/* Compares two different bases. `local` has stamp 0 if the key is absent. */
struct judge {
    enum verdict (*rule)(void *self, const struct summary *local,
                         const struct summary *incoming);
    void *self;
};

/* Return true if the record or the key's entry is a collection. */
bool collection_merge_applies(struct store *store, const struct store_key *key,
                              const struct record *record);
/* Like store_merge. Also returns STORE_PENDING. `judge` may be NULL. */
enum store_outcome collection_merge_record(struct store *store,
                                           const struct store_key *key,
                                           const struct record *record,
                                           const struct judge *judge,
                                           int64_t wall_ms, struct stamp *by);
/* The pool in which such a collection is built. */
struct pool *store_pool(struct store *store);
/* Log one of its pieces, so that storing it later takes no time. */
void collection_merge_log_piece(struct store *store,
                                const struct store_key *key,
                                struct piece_log *pieces, struct bytes piece,
                                bool is_first);
/* Merge a collection that arrived in pieces. The caller still releases it. */
enum store_outcome
collection_merge_whole(struct store *store, const struct store_key *key,
                       struct collection *incoming, struct piece_log *pieces,
                       const struct judge *judge, int64_t wall_ms);

struct found;
/* Apply the slot's floor to the found collection. Return true if nothing is
 * left, in which case the caller removes the entry. */
bool collection_merge_floor(struct store *store, struct found *found,
                            uint64_t hash);

#endif
