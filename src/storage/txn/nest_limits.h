/*
 * nest_limits.h - the limits that a coordinator sends with a transaction.
 */
#ifndef STORAGE_TXN_NEST_LIMITS_H
#define STORAGE_TXN_NEST_LIMITS_H

#include "base/base.h"

/* The settings that limit the size of a value. */
struct nest_limits {
    uint64_t maxmemory, bulk_bytes;
    /* The transaction began at feature level 4. Its logged prepare may still
     * await FINISH, which must have the effects that the client was told. So
     * its commands keep that level's rules for Bloom filters, JSON and stream
     * groups. No new transaction has this set. */
    bool has_old_rules;
};

#endif
