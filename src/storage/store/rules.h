/*
 * rules.h - look up the per-prefix rules for a key.
 */
#ifndef STORAGE_STORE_RULES_H
#define STORAGE_STORE_RULES_H

#include "storage/store/state.h"

/* Return bits of enum store_rule. */
static inline uint32_t
rules_for_key(const struct store *store, struct bytes name)
{
    return store->rules.of != NULL ? store->rules.of(store->rules.self, name)
                                   : 0;
}

#endif
