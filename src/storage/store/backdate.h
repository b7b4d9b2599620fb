/*
 * backdate.h - give writes the stamps of an earlier moment.
 *
 * A prepared transaction is applied late, and must still lose to the sloppy
 * writes that were made since. The keys' slots must be locked.
 */
#ifndef STORAGE_STORE_BACKDATE_H
#define STORAGE_STORE_BACKDATE_H

#include "base/buf.h"
#include "storage/store/store.h"

struct backdate {
    struct store *store;
    const struct store_key *keys;
    uint32_t count;
    struct stamp moment; /* from backdate_moment() */
    struct buf clocks;   /* that were set back */
};

/* Return a stamp above all that the keys' slots have seen. */
struct stamp backdate_moment(const struct store *store,
                             const struct store_key *keys, uint32_t count,
                             int64_t wall_ms);
/* Until the end, only these keys of their slots may be written. */
void backdate_begin(struct backdate *backdate);
/* Restore the clocks. Remove the keys that a flush after the moment covers. */
void backdate_end(struct backdate *backdate);

#endif
