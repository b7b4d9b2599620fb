/*
 * backlog.h - the latest change sets of a large collection.
 *
 * An owner that has missed a few changes catches up from these instead of
 * fetching the whole value. A backlog holds at most a quarter of its
 * collection's size, and at most BACKLOG_BYTES_MAX.
 */
#ifndef TYPES_BACKLOG_H
#define TYPES_BACKLOG_H

#include "types/layout.h"

enum { BACKLOG_BYTES_MAX = 4 * 1024 * 1024 };

/* Append an encoded change set that was just applied. */
void backlog_add(struct collection *collection, struct bytes change_set);
/* Find the change sets that lead from this version to the current one. They are
 * borrowed until the collection changes. */
bool backlog_since(const struct collection *collection, struct stamp stamp,
                   uint64_t overlay_version, struct bytes *out);

#endif
