/*
 * frame_prefetch.h - fetch the keys of a segment's next frames into the
 * processor's cache, for compaction and thinning.
 *
 * The log's order is random in memory, so each lookup would wait for its slot,
 * its bucket and its object in turn.
 */
#ifndef STORAGE_PERSIST_FRAME_PREFETCH_H
#define STORAGE_PERSIST_FRAME_PREFETCH_H

#include "storage/log/frame.h"

struct store;

/* Return the offset up to which the frames are covered. Their checksums are not
 * verified, so nothing but the cache may depend on them. No slot is locked. */
uint64_t frame_prefetch(const struct store *store, struct log_reader reader);

#endif
