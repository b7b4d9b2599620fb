/*
 * request.h - make the op of a window's request.
 */
#ifndef COORD_WINDOWS_REQUEST_H
#define COORD_WINDOWS_REQUEST_H

#include "coord/state.h"
#include "coord/windows/format.h"

enum { WINDOW_NO_SLOT = UINT16_MAX };

/* ORDER, ASK and recovery need only the commit. */
#define WINDOW_COMMIT_QUORUM                                                   \
    ((struct quorum){.w = 1, .mode = MODE_STRICT, .scope = SCOPE_ALL})

/* Return an op without an asker, which the caller must start. */
struct op *window_request(struct coord *coord, const struct window_head *head,
                          uint32_t slot, struct quorum own, struct bytes body);

#endif
