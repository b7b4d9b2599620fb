/*
 * received_args.h - a large argument that is received where a ring keeps it.
 *
 * A ring keeps a command's arguments in wire form until it has the reply. The
 * small ones are written around the large one, which then needs no copy:
 *
 *     [ earlier arguments, its length | the large argument | later arguments ]
 */
#ifndef REDIS_COMMAND_RECEIVED_ARGS_H
#define REDIS_COMMAND_RECEIVED_ARGS_H

#include "base/buf.h"

struct received_args {
    struct buf wire; /* owned, until it is taken; ends with the argument */
    uint32_t index;  /* of the argument */
};

/* Allocate for an argument of `size` bytes that follows `count` others. Return
 * its place, or NULL without memory. */
char *received_args_init(struct received_args *received,
                         const struct bytes *earlier, uint32_t count,
                         size_t size);
/* If these are the arguments that it was made for, and the later ones fit,
 * replace `out` by their wire form and return true. */
bool received_args_take(struct received_args *received,
                        const struct bytes *args, uint32_t count,
                        struct buf *out);

#endif
