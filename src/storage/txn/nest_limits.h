/*
 * nest_limits.h - the limits that a coordinator sends with a transaction.
 */
#ifndef STORAGE_TXN_NEST_LIMITS_H
#define STORAGE_TXN_NEST_LIMITS_H

#include "base/base.h"

/* The settings that limit the size of a value. */
struct nest_limits {
    uint64_t maxmemory, bulk_bytes;
    bool has_level_5; /* it changes the limits of filters and JSON paths */
};

#endif
