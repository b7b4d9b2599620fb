/*
 * skip.h - read past a large request that the node has no memory for.
 *
 * A link must go on reading, because entries and other requests follow. A large
 * request is the last part of its batch. So the link keeps the frame's start,
 * which has the other parts and the request's head, and only hashes the rest.
 */
#ifndef BUS_SKIP_H
#define BUS_SKIP_H

#include "bus/frame.h"

enum { SKIP_KEPT_BYTES = 2 * FRAME_BATCH_BYTES };

struct hash_stream;

struct skip {
    struct hash_stream *hash; /* owned; NULL: nothing is being skipped */
    size_t left;              /* bytes of the frame that are still to come */
};

/* `start` has SKIP_KEPT_BYTES of an unfinished frame. If the rest belongs to a
 * REQUEST, set *request to its beginning and return its size. Otherwise return
 * 0. The checksum is not known yet, so act on nothing in it. */
size_t skip_find_request(struct bytes start, struct frame *request);
/* `start` is all that has arrived of a frame of `whole` bytes. */
void skip_begin(struct skip *skip, struct bytes start, size_t whole);
/* Return the bytes that follow the frame. */
struct bytes skip_take(struct skip *skip, struct bytes bytes);
/* Call it when none are left. Return false if the frame was damaged. Otherwise
 * set *batch to the parts before the request. */
bool skip_end(struct skip *skip, struct bytes start, struct frame *batch);
void skip_deinit(struct skip *skip);

#endif
