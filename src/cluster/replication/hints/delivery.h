/*
 * delivery.h - carry the provisional writes of one store to their primaries.
 *
 * A slot is clean, undelivered, or delivered to one term. It is delivered again
 * whenever its target has another term, until that confirms a commit.
 */
#ifndef CLUSTER_REPLICATION_HINTS_DELIVERY_H
#define CLUSTER_REPLICATION_HINTS_DELIVERY_H

#include "cluster/replication/hints/message.h"

struct delivery_target {
    uint64_t set;
    uint64_t term; /* 0: there is no target now */
    uint16_t node;
    bool has_all;     /* the target is this very store */
    bool can_confirm; /* it is worth asking for a commit */
};

struct delivery_host {
    struct delivery_target (*target)(void *context, uint32_t slot);
    /* The slot's provisional writes have committed, and it is clean now. */
    void (*release)(void *context, uint32_t slot);
    /* Return the first of 2^24 unused ids. */
    uint64_t (*new_id)(void *context);
    /* The primary of `target` has answered CELLS_SEALED. */
    void (*sealed)(void *context, const struct delivery_target *target);
    struct cells_links links;
    /* Without an answer, until a pass starts again. 0: the default. */
    int64_t silent_ms;
};

struct delivery {
    const struct delivery_host *host;
    struct store *store;
    /* A second delivery of this store, or NULL. It hears of further writes to
     * the slots that it has. */
    struct delivery *twin;
    uint64_t *slots; /* owned; NULL while all are clean */
    uint32_t unclean_count;
    uint8_t copies;   /* that a commit must have; 0: the set's quorum */
    uint8_t silences; /* each doubles the time that a pass waits for answers */
    struct delivery_pass *passes;
    int64_t survey_ms;
    int64_t busy_until_ms; /* a pass is under way, or may be about to begin */
    uint64_t delivered_count; /* of keys, ever */
};

void delivery_deinit(struct delivery *delivery);
/* The slot has a new provisional write. The primary of `term`, if not 0, has
 * it.
 */
void delivery_note(struct delivery *delivery, uint32_t slot, uint64_t term);
/* Send what is due, and return when to be called again at the latest. Writes
 * up to `since` are known to have committed. */
int64_t delivery_advance(struct delivery *delivery, struct stamp since,
                         int64_t now_ms);
void delivery_answer(struct delivery *delivery,
                     const struct cells_message *answer, int64_t now_ms);

/* A write that was just noted needs so many copies. */
static inline void
delivery_require(struct delivery *delivery, uint8_t copies)
{
    if (copies > delivery->copies) delivery->copies = copies;
}

static inline bool
delivery_is_clean(const struct delivery *delivery, uint32_t slot)
{
    return delivery->slots == NULL || delivery->slots[slot] == 0;
}

/* Return true if the primary of `term` has taken all that the slots have. */
bool delivery_is_done(const struct delivery *delivery, const uint32_t *slots,
                      uint32_t count, uint64_t term);
/* The same for one slot, even while others are being delivered. */
bool delivery_has_arrived(const struct delivery *delivery, uint32_t slot,
                          uint64_t term);

#endif
