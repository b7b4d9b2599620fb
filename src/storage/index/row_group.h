/*
 * row_group.h - what lets a scan skip most of up to 256 blocks: the map of
 * their terms, and summaries of the blocks that it need not look at.
 *
 * A block is *plain* if a scan's slots have no stale, expired or unlisted row
 * in it. Scans write the summaries, and any change of a block cancels its own.
 *
 * The group's lock must be held, unless a function says otherwise.
 */
#ifndef STORAGE_INDEX_ROW_GROUP_H
#define STORAGE_INDEX_ROW_GROUP_H

#include "base/dlist.h"
#include "base/lock.h"
#include "storage/index/term_map.h"

struct row_totals {
    uint64_t documents, length, malformed;
};

struct block_summary {
    uint64_t rows; /* of the documents */
    struct row_totals totals;
    int64_t expire_ms; /* it holds until then */
};

struct group_member {
    struct row_block *block;
    uint64_t changed; /* as the block's */
    struct block_summary summary;
};

struct row_group {
    /* These never change: the group and the block before its first one. */
    struct row_group *older;
    struct row_block *older_block;
    /* The table's lock guards these two. */
    struct dlist link; /* while its map needs a rebuild */
    size_t charge;

    struct lock lock;
    uint32_t member_count;
    struct group_member *members;
    uint64_t last_changed;
    uint64_t scope;   /* a hash of the slots and level of the summaries */
    uint64_t version; /* advances when one is cancelled */
    struct block_set plain;
    struct row_totals totals; /* of those */
    int64_t first_expire_ms;  /* none of them ends earlier */
    struct term_map map;
};

/* These take the lock. They return false without memory, and change nothing. */
WARN_UNUSED bool row_group_add_block(struct row_group *group, uint32_t number,
                                     struct row_block *block);
WARN_UNUSED bool row_group_add_terms(struct row_group *group, uint32_t place,
                                     struct term_list terms);

void row_group_note_change(struct row_group *group, uint32_t number,
                           uint64_t clock);
/* The block must be plain, and locked. */
void row_group_summarize(struct row_group *group, uint32_t number,
                         uint64_t scope, const struct block_summary *summary);
/* Return the plain blocks that have not changed after a view's clock. */
struct block_set row_group_plain(struct row_group *group, uint64_t scope,
                                 uint64_t clock, int64_t now_ms);
/* Add the totals of these plain blocks. */
void row_group_add_totals(const struct row_group *group,
                          const struct block_set *blocks,
                          struct row_totals *totals);

#endif
