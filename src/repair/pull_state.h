/*
 * pull_state.h - one pull (pull.h) and the keys that it asks for.
 */
#ifndef REPAIR_PULL_STATE_H
#define REPAIR_PULL_STATE_H

#include "repair/state.h"
#include "replica/merge.h"
#include "replica/wants.h"
#include "types/overlay.h"

enum pull_step {
    PULL_IDLE,
    PULL_DUE,
    PULL_ASKED,
    PULL_QUEUED, /* another pull is fetching a snapshot that this one needs */
};

enum pull_result { RESULT_FAILED, RESULT_DONE, RESULT_MORE };

/* A key gets at most one snapshot in a pull, so it moves only forward here. */
enum snapshot_step {
    SNAPSHOT_NONE,
    SNAPSHOT_DUE,
    SNAPSHOT_ARRIVING,
    SNAPSHOT_STAGED, /* complete, but waits for the other keys of its group */
    SNAPSHOT_OVER,
};

/* The wanted key, or a large collection in its group. */
struct pulled_key {
    struct store_key key; /* its name is in `name` */
    struct buf name;
    enum snapshot_step step;
    uint64_t snapshot, position;
    struct stamp tenure;
    struct collection copy; /* while ARRIVING or STAGED */
    struct summary summary;
    struct piece_log pieces;
};

struct pull {
    enum pull_step step;
    struct want want;
    uint64_t request;
    int64_t until_ms;
    bool is_patient;   /* only the timeout ends it, not a silent source */
    bool is_satisfied; /* the wanted key is merged; the rest is catching up */
    uint32_t retries;  /* answers that brought nothing */
    uint64_t awaited;  /* while QUEUED: the id of the other pull's want */
    struct pulled_key **keys; /* owned; the wanted one first */
    uint32_t key_count;
};

/* Return NULL if the pull does not ask for the key, or cannot take more. */
struct pulled_key *pull_find_key(const struct pull *pull, uint64_t hash);
struct pulled_key *pull_add_key(struct pull *pull, const struct store_key *key);
/* Return true from when the key needs a snapshot until that is merged. */
bool pull_is_copying(const struct pulled_key *key);
void pull_drop_copy(struct pulled_key *key);
void pull_drop_keys(struct pull *pull);

/* ---- merging; the key's slot is locked ---- */

struct origin pull_origin(const struct pull *pull, const struct store_key *key,
                          struct stamp tenure);
/* Return false if the slot takes no data now. */
bool pull_may_store(const struct keeper *keeper, uint32_t slot);
/* Return true if the key may have been deleted, and its tombstone purged, since
 * it was wanted. */
bool pull_may_be_purged(struct keeper *keeper, const struct pull *pull,
                        const struct store_key *key, struct stamp stamp);
void pull_note_merged(struct keeper *keeper, uint32_t slot,
                      enum store_outcome outcome);
/* Merge the key's complete snapshot, and drop it. */
enum store_outcome pull_merge_copy(struct keeper *keeper, struct pull *pull,
                                   struct pulled_key *key);

#endif
