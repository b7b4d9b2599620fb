/*
 * rewrite.h - append the current contents of the store, or of one slot, to the
 * log.
 */
#ifndef STORAGE_PERSIST_REWRITE_H
#define STORAGE_PERSIST_REWRITE_H

#include "storage/store/store.h"

/* The progress of a rewrite. Start with zeros in all but the first four fields.
 */
struct log_rewrite {
    uint32_t slot;
    bool is_alone;  /* only this slot, which log_take_missed returned */
    bool is_all;    /* also write NAMES, since deletions may have been lost;
                       implied by is_alone */
    uint64_t since; /* skip objects at or after this place */
    bool has_facts; /* the slot's floors and horizons are written */
    uint64_t from;  /* leading 32 bits of the next hash */
    uint64_t bytes; /* appended so far */
    /* For values on disk that cannot be read: */
    bool is_waiting; /* pause before the next step */
    uint32_t waits;  /* pauses so far */
    uint64_t lost;   /* values given up; they go with their old segments */
};

/* Append about `bytes` more. Return true when the rewrite is complete. No slot
 * lock may be held. */
bool rewrite_step(struct store *store, struct log_rewrite *rewrite,
                  uint64_t bytes);

#endif
