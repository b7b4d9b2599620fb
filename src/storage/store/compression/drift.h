/*
 * drift.h - notice that the values have changed their kind.
 *
 * The ratio alone does not show that: a new kind may shrink as much without a
 * dictionary as the old one did with it. So sizes and bytes are watched too.
 */
#ifndef STORAGE_STORE_COMPRESSION_DRIFT_H
#define STORAGE_STORE_COMPRESSION_DRIFT_H

#include "base/bytes.h"

enum { DRIFT_WINDOW = 256 }; /* values */
enum { DRIFT_RATIO, DRIFT_SIZE, DRIFT_BYTE, DRIFT_TRAITS };

/* Zeroed memory takes the next window as normal. */
struct drift {
    struct {
        uint32_t sum;       /* in this window */
        uint32_t low, high; /* the means that count as normal */
    } traits[DRIFT_TRAITS];
    uint32_t count;
    bool has_range;
};

/* Count a value that takes `stored` bytes. Return true if it ends an unusual
 * window. Such windows are normal from then on, so noise soon stops counting.
 */
bool drift_note(struct drift *drift, struct bytes value, size_t stored);

#endif
