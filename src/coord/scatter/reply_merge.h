/*
 * reply_merge.h - merge the RESP replies of finished parts into one.
 */
#ifndef COORD_SCATTER_REPLY_MERGE_H
#define COORD_SCATTER_REPLY_MERGE_H

#include "coord/scatter/parts.h"

/* Return the first part whose reply is an error or missing, or NULL. */
const struct part *reply_merge_failed_part(const struct parts *parts);
/* Return true if any part succeeded or is UNCERTAIN. */
bool reply_merge_may_have_run(const struct parts *parts);
/* For JOIN_ALL, JOIN_COUNT and JOIN_KEYS: return how many slots the parts have
 * served, or -1 if a reply is malformed. */
int64_t reply_merge_served(struct parts *parts);
/* For JOIN_LEAST. A reply that is not a count is taken as 0. */
uint32_t reply_merge_least(const struct parts *parts);
/* Append the merged reply. `dice` chooses among the values of JOIN_ANY. Return
 * false if it found none and a node has not answered. */
bool reply_merge(struct parts *parts, uint64_t dice, struct buf *out);
/* Return true if a SCAN reply has no keys and the scan goes on at *cursor. */
bool reply_merge_is_empty_scan(struct bytes reply, struct bytes *cursor);
/* Return the size of the bulk string or null at `at`, or 0 for anything else.
 */
size_t reply_merge_element_bytes(struct bytes text, size_t at);

#endif
