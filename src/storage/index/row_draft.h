/*
 * row_draft.h - make a row's content from a document, without holding its
 * table. What a write has left unchanged is copied from the old content.
 */
#ifndef STORAGE_INDEX_ROW_DRAFT_H
#define STORAGE_INDEX_ROW_DRAFT_H

#include "storage/index/row_table.h"

/* One thread's work space. Zero it before the first use. */
struct row_drafter {
    struct row_draft draft;
    struct document document;
    struct words words;
    struct buf codes; /* that the draft has for the pool */
};

/* Fill the draft from the document, apart from its times and `is_malformed`.
 * The row's slot must be locked. Return false without memory. */
WARN_UNUSED bool row_draft_make(struct row_drafter *drafter,
                                const struct row_table *table, struct row *row,
                                struct bytes key, uint64_t *cost);
/* Free its buffers if they exceed `kept_bytes`. It can be used again. */
void row_draft_trim(struct row_drafter *drafter, size_t kept_bytes);

#endif
