/*
 * pattern.h - regular expressions with a limit on their work, over PCRE2.
 */
#ifndef STORAGE_TYPES_JSON_PATTERN_H
#define STORAGE_TYPES_JSON_PATTERN_H

#include "base/bytes.h"

struct pattern;

/* Return true if `source` matches a part of `text`. An invalid expression
 * matches nothing. *cache starts as NULL, and keeps the last one compiled. The
 * work is subtracted from *spare and then from *steps, which is negative if the
 * search gave up. `spare` is NULL for an old prepare (txn/nest_limits.h). */
bool pattern_search_text(struct pattern **cache, struct bytes source,
                         struct bytes text, int64_t *steps, int64_t *spare);
void pattern_destroy(struct pattern *pattern); /* NULL is fine */

#endif
