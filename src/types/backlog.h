/*
 * backlog.h - the latest change sets of a large collection.
 *
 * An owner that has missed a few changes catches up from these instead of
 * fetching the whole value. A backlog holds at most a quarter of its
 * collection's size, and at most BACKLOG_BYTES_MAX, unless it is pinned.
 */
#ifndef TYPES_BACKLOG_H
#define TYPES_BACKLOG_H

#include "types/layout.h"

enum {
    BACKLOG_BYTES_MAX = 4 * 1024 * 1024,
    BACKLOG_PINNED_BYTES_MAX = 64 * 1024 * 1024
};

/* Append an encoded change set that was just applied. */
void backlog_add(struct collection *collection, struct bytes change_set);
/* Keep more until that time, because a snapshot is being sent. */
void backlog_pin(struct collection *collection, int64_t until_ms);
/* Find the change sets that lead from this version towards the current one,
 * about `bytes` of them. They are borrowed until the collection changes. */
bool backlog_since(const struct collection *collection, struct stamp stamp,
                   uint64_t overlay_version, size_t bytes, struct bytes *out,
                   bool *has_more);

#endif
