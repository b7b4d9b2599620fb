/*
 * cross_preload.h - bring the large value of a RENAME, COPY or MOVE to its
 * target's owners in pieces (store/collections/preload.h), before the
 * transaction commits.
 */
#ifndef COORD_TXN_CROSS_PRELOAD_H
#define COORD_TXN_CROSS_PRELOAD_H

#include "coord/txn/cross_stage.h"

/* Like cross_stage(), for a command that copies key `source` to key `target`.
 * The first export, if there are any, is the source's. It may restart the
 * attempt. */
void cross_preload_stage(struct cross *cross, uint32_t source, uint32_t target,
                         struct cross_export *exports, uint32_t count);
/* Drop the preloads, after the last attempt. */
void cross_preload_end(struct cross *cross);

#endif
